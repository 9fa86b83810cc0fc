#include "gateway/http/server/batch_queue.hpp"

namespace dkv::http {

[[gnu::noinline]] void BatchQueue::add(Held& held, Clock::time_point now) {
  BatchRequest& batch = *held.exchange().batch;
  if ((!batch.needs_room() || queue_.empty()) && batch.reserve()) return calls_.ask_cluster(held, now);
  auto operations = bodies_.take(batch.memory_bytes());
  if (!operations) return calls_.hold(held, now);
  calls_.hold(held, now + timeout_);
  if (queue_.empty()) stalls_at_ = now + kRoomTimeout;
  queue_.push_back({held.call_id, std::move(*operations)});
}

void BatchQueue::resume(Clock::time_point now) {
  for (; !queue_.empty(); queue_.pop_front()) {
    Held* held = calls_.sender_of(queue_.front().call_id);
    if (held == nullptr) continue;  // it has given up
    if (held->exchange().batch->reserve()) {
      calls_.ask_cluster(*held, now);
      stalls_at_ = now + kRoomTimeout;
    } else if (now >= stalls_at_) {
      calls_.hold(*held, now);
    } else {
      return;
    }
  }
}

}  // namespace dkv::http
