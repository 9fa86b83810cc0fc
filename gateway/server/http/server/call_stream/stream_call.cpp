#include "gateway/server/http/server/call_stream/stream_call.hpp"

#include <algorithm>

#include "actors/runtime/traffic_sampler.hpp"
#include "gateway/common/json/batch.hpp"
#include "gateway/server/http/protocol/conditions.hpp"
#include "messages/check_beside_write.hpp"
#include "messages/order_guard.hpp"
#include "messages/own_bytes.hpp"
#include "messages/text/no_reply.hpp"
#include "messages/value_buffers.hpp"

namespace dkv::http {

namespace {

/// A request for one key with any operation of the rpc protocol.
class LoneOperation final : public KeyRequest {
 public:
  /// Copies a request that is not atomic and has one operation.
  void assign(const rpc::Request& request) {
    if (owned.use_count() > 1) owned = std::make_shared<Owned>();  // a call that was given up has the bytes
    operation_ = request.operations.front();
    owned->key = std::exchange(operation_.key, {});
    own_bytes(
        1, [this](std::size_t) -> Operation& { return operation_; }, owned->value);
    operation_.key = owned->key;
    code = operation_.code;
    read = request.read;
    ack = request.ack;
    once.client_id = request.client_id;
    forward = true;
    known_ = request.session;
  }

  void fill(rpc::Request& request) const override {
    request.read = read;
    request.ack = ack;
    request.client_id = once.client_id;
    request.operations.push_back(operation_);
    request.session = known_;
    request.owner = owned;
  }

  std::span<const Operation> operations() const { return {&operation_, 1}; }

 private:
  Operation operation_;
  std::shared_ptr<const Session> known_;
};

/// What the JSON of a batch is checked for. The router checks the rest.
Result<void> check_as_batch(const rpc::Request& request) {
  for (const Operation& operation : request.operations) {
    if (operation.uses_quota_reserve)
      return Error{Errc::bad_request, "the stream cannot use a quota's reserve; omit the put's last field"};
    if (operation.ttl.kind != Ttl::Kind::limited) continue;
    if (auto checked = check_not_timestamp(operation.ttl.ms); !checked) return checked;
  }
  if (request.atomic || !has_check_and_write(request.operations)) return {};
  return Error{Errc::bad_request, std::string(kCheckNeedsAtomic)};
}

}  // namespace

Result<void> StreamCall::prepare(stream::Call& given, const AuthorizedBackend& backend) {
  rpc::Request& request = given.request;
  id_ = request.request_id;
  join_types(request.operations, typed_);
  if (auto checked = check_as_batch(request); !checked) return checked;
  const bool is_lone = request.operations.size() == 1 && !request.atomic;
  if (!given.idempotency_key.empty() && (!is_lone || rpc::has_writes(request))) {
    const auto once = once_id(given.idempotency_key);
    if (!once) return once.error();
    set_once(request, *once);
  }
  if (auto allowed = backend.admit(request); !allowed) return allowed;
  for (Operation& operation : request.operations) {
    if (operation.code == OpCode::get && !operation.is_prefix)
      operation.max_value_bytes = std::min<std::uint32_t>(operation.max_value_bytes, stream::kMaxReadBytes);
  }
  if (!is_lone) {
    const bool has_fixed_order =
        given.idempotency_key.empty() || given.idempotency_key.starts_with(kFixedOrderPrefix);
    exchange.batch = BatchRequest::of_stream(request, has_fixed_order);
    return {};
  }
  if (!exchange.key) exchange.key = std::make_unique<LoneOperation>();
  static_cast<LoneOperation&>(*exchange.key).assign(request);
  return {};
}

[[gnu::noinline]] rpc::Reply StreamCall::refusal_of(const rpc::Request& batch,
                                                    const AuthorizedBackend& backend) const {
  auto results = backend.refusal_of(batch);
  part_types(results, typed_);
  return {id_, std::move(results)};
}

/// A value that the client's own limit has omitted does not count.
bool StreamCall::has_too_large_values(const std::vector<OperationResult>& results) const {
  if (exchange.has_writes()) return false;
  if (exchange.batch && exchange.batch->lacks_room()) return true;
  const auto operations = exchange.batch ? std::span(exchange.batch->operations())
                                         : static_cast<const LoneOperation&>(*exchange.key).operations();
  std::size_t bytes = 0;
  for (std::size_t i = 0; i < results.size(); ++i) {
    bytes += results[i].value.size();
    if (operations[i].max_value_bytes == stream::kMaxReadBytes) bytes += results[i].omitted_bytes;
  }
  return bytes > stream::kMaxReadBytes;
}

rpc::Reply& StreamCall::make_reply() {
  rpc::Reply& reply = exchange.reply();
  reply.request_id = id_;
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results != nullptr && has_too_large_values(*results)) {
    reply.body = stream::needs_http("reads more than 64 KiB");
    return reply;
  }
  if (sampled_) sampled_->finish(reply);
  if (results != nullptr) part_types(*results, typed_);
  return reply;
}

void StreamCall::clear() {
  exchange.running.release();
  exchange.clear_except_key();
  if (exchange.key && exchange.key->owned->value.capacity() > kMaxSpareValueBytes) exchange.key.reset();
  sampled_.reset();
  held = nullptr;
}

}  // namespace dkv::http
