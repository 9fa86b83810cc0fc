#include "gateway/server/http/server/exchange.hpp"

#include <typeinfo>

#include "messages/codec/little_endian.hpp"
#include "messages/value_buffers.hpp"

namespace dkv::http {

CallPtr Exchange::next_call() {
  if (has_reply_) clear_call();
  if (!call_) call_ = std::make_unique<Call>();
  key->fill(call_->request);
  sign(*call_);
  if (order != 0) [[unlikely]] {
    // The prefix keeps it apart from other connections. With the number, it still fits a short string.
    append_little_endian(call_->origin.connection.assign("stream:"), order);
    call_->origin.is_stream = true;
  }
  return std::move(call_);
}

void Exchange::sign(Call& call) {
  call.origin.sender = sender;
  if (call.origin.abandoned != abandoned_) call.origin.abandoned = abandoned_;
}

/// Nobody else would clean up what such a request leaves.
bool Exchange::outlives_client() const {
  return !batch && (key->outlives_client || key->code == OpCode::lease_revoke);
}

[[gnu::noinline]] bool Exchange::drop_write() {
  if (!has_writes() || outlives_client()) return false;
  batch.reset();
  key.reset();
  return true;
}

[[gnu::noinline]] bool Exchange::abandon() {
  // A request that waits is cancelled by Waits.
  if (waiting() != nullptr || outlives_client()) return false;
  *std::exchange(abandoned_, std::make_shared<std::atomic<bool>>(false)) = true;
  is_abandoned_ = true;
  return true;
}

std::size_t Exchange::missing_room(const Gate& answers) {
  if (batch) return batch->missing_room(reply(), room);
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply().body);
  if (key->code != OpCode::get || results == nullptr || results->empty()) return 0;
  const OperationResult& found = results->front();
  return found.value.size() + found.omitted_bytes <= kSmallBytes ? 0 : missing_value_room(answers, found);
}

[[gnu::noinline]] std::size_t Exchange::missing_value_room(const Gate& answers,
                                                           const OperationResult& found) {
  if (key->is_head || key->tags.known.has(found.version)) return 0;
  const std::size_t bytes = found.value.size() + found.omitted_bytes;
  const bool is_granted = key->has_room && bytes <= granted_bytes_;
  if (found.omitted_bytes == 0 && (is_granted || answers.reserve(room, sender, bytes))) return 0;
  if (key->waiting) wait_ends_ = key->waiting->until;
  return bytes;
}

[[gnu::noinline]] void Exchange::read_with_room() {
  key->has_room = true;
  granted_bytes_ = room.amount();
  suspended_wait_ = std::move(key->waiting);
}

[[gnu::noinline]] bool Exchange::resume_wait() {
  key->waiting = std::move(suspended_wait_);
  key->waiting->until = wait_ends_;
  if (is_abandoned_ || std::chrono::steady_clock::now() >= wait_ends_) return false;
  const auto* results = std::get_if<std::vector<OperationResult>>(&reply().body);
  const Errc code = first_code_of(reply());
  const bool goes_on =
      is_answer(code) ? key->waiting->is_unchanged(code == Errc::ok ? results->front().version : Position{})
                      : code == Errc::unavailable;
  if (!goes_on) return false;
  key->has_room = false;
  room.release();
  clear_call();
  return true;
}

void Exchange::lend_room() { batch ? batch->lend_room() : room.release(); }

[[gnu::flatten]] void Exchange::clear() {
  const bool is_for_key = !batch;
  clear_except_key();
  if (is_for_key) clear_key();
}

void Exchange::clear_except_key() {
  caller.reset();
  asked_at = {};
  forwarding = {};
  is_abandoned_ = false;
  if (batch) {
    batch.reset();
    call_.reset();
    has_reply_ = false;
    return;
  }
  if (call_) clear_call();
}

/// Keeps small buffers, unless a call that was given up still uses them.
[[gnu::flatten]] void Exchange::clear_key() {
  KeyRequest* asked = key.get();
  if (typeid(*asked) != typeid(KeyRequest) || asked->owned.use_count() > 1) return key.reset();
  auto owned = std::move(asked->owned);
  if (owned->value.capacity() > kMaxSpareValueBytes) std::string().swap(owned->value);
  owned->key.clear();
  owned->value.clear();
  owned->content_type.clear();
  asked->KeyRequest::~KeyRequest();
  new (asked) KeyRequest(std::move(owned));
}

/// Constructs the call anew, so that nothing remains of what the router or a shard has noted in it.
[[gnu::flatten, gnu::noinline]] void Exchange::clear_call() {
  Call* call = call_.get();
  std::vector<Operation> operations = std::move(call->request.operations);
  auto abandoned = std::move(call->origin.abandoned);
  std::vector<OperationResult> results;
  if (auto* last = std::get_if<std::vector<OperationResult>>(&call->reply.body)) results.swap(*last);
  recycle_values(results);
  operations.clear();
  results.clear();
  std::destroy_at(call);
  new (call) Call;
  call->origin.abandoned.swap(abandoned);
  call->request.operations.swap(operations);
  call->reply.body.emplace<std::vector<OperationResult>>(std::move(results));
  has_reply_ = false;
}

}  // namespace dkv::http
