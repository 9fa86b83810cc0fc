#include "actors/store/waiting_requests.hpp"

namespace dkv {

namespace {
// The gateway gives up after this time, so the client may have moved on.
constexpr Duration kMaxDiskWait = 5s;
// A turn resumes about so many operations, because requests for cached keys wait until it ends.
constexpr std::size_t kResumedPerTurn = 2048;
// An operation that has waited for the disk counts as so many. Those that only stood behind it must drain
// fast, or a pipelining client would keep its queue filled for ever after a single miss.
constexpr std::size_t kColdOperationCost = 32;

std::size_t bytes_while_waiting(const rpc::Request& request) {
  constexpr std::size_t kFixedBytes = 1024;
  std::size_t bytes = kFixedBytes + request.operations.size() * sizeof(Operation);
  for (const Operation& operation : request.operations)
    bytes += operation.key.size() + operation.value.size();
  return bytes;
}
}  // namespace

void WaitingRequests::add(Request waiting, Effects& out) {
  if (bytes_ >= ceiling_.cap(max_bytes_))
    return refuse(waiting, {Errc::overloaded, "too many requests are waiting for the disk; retry shortly"},
                  out);
  const std::size_t bytes = bytes_while_waiting(waiting.request);
  bytes_ += bytes;
  const std::uint64_t number = waiting.connection.empty() || !keeps_order_ ? ++last_number_ : 0;
  auto& queue = queues_[{waiting.connection, number}];
  may_resume_ = may_resume_ || (queue.empty() && !waiting.disk.is_pending());
  queue.emplace_back(std::move(waiting), bytes);
}

void WaitingRequests::resume(TimePoint now, const std::function<bool(Request&)>& run, Effects& out) {
  std::size_t resumed = 0;
  auto at = queues_.upper_bound(last_resumed_);
  for (std::size_t left = queues_.size(); left > 0 && resumed < kResumedPerTurn; --left) {
    if (at == queues_.end()) at = queues_.begin();
    auto& queue = at->second;
    for (; !queue.empty() && !queue.front().first.disk.is_pending() && resumed < kResumedPerTurn;
         queue.pop_front()) {
      auto& [waiting, bytes] = queue.front();
      const std::size_t operations = waiting.request.operations.size();
      const std::size_t cost = waiting.disk.has_waited() ? kColdOperationCost : 1;
      resumed += operations > 0 ? operations * cost : kResumedPerTurn;  // a scan takes a whole turn
      last_resumed_ = at->first;
      if (now - waiting.since >= kMaxDiskWait) {
        refuse(waiting, {Errc::unavailable, "the request waited more than 5 s for the disk; retry"}, out);
      } else if (!run(waiting)) {
        break;
      }
      bytes_ -= bytes;
    }
    at = queue.empty() ? queues_.erase(at) : std::next(at);
  }
  may_resume_ = resumed >= kResumedPerTurn && !queues_.empty();
}

std::vector<WaitingRequests::Request> WaitingRequests::take_all() {
  std::vector<Request> all;
  for (auto& [name, queue] : std::exchange(queues_, {})) {
    for (auto& [waiting, bytes] : queue) all.push_back(std::move(waiting));
  }
  bytes_ = 0;
  may_resume_ = false;
  return all;
}

void WaitingRequests::refuse_all(const std::string& reason, Effects& out) {
  for (Request& waiting : take_all()) refuse(waiting, {Errc::unavailable, reason}, out);
}

void WaitingRequests::refuse(Request& waiting, Error error, Effects& out) const {
  send_reply(node_, std::move(waiting.asker), {waiting.request.request_id, std::move(error)}, out);
}

}  // namespace dkv
