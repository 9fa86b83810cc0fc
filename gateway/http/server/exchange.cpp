#include "gateway/http/server/exchange.hpp"

#include <typeinfo>

#include "messages/value_buffers.hpp"

namespace dkv::http {

CallPtr Exchange::next_call() {
  if (has_reply_) clear_call();
  if (!call_) call_ = std::make_unique<Call>();
  key->fill(call_->request);
  return std::move(call_);
}

void Exchange::clear() {
  caller.reset();
  asked_at = {};
  is_forwarded = false;
  if (batch) {
    batch.reset();
    call_.reset();
    has_reply_ = false;
    return;
  }
  clear_call();
  clear_key();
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
  std::vector<OperationResult> results;
  if (auto* last = std::get_if<std::vector<OperationResult>>(&call->reply.body)) results.swap(*last);
  recycle_values(results);
  operations.clear();
  results.clear();
  std::destroy_at(call);
  new (call) Call;
  call->request.operations.swap(operations);
  call->reply.body.emplace<std::vector<OperationResult>>(std::move(results));
  has_reply_ = false;
}

}  // namespace dkv::http
