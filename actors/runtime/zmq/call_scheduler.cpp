#include "actors/runtime/zmq/call_scheduler.hpp"

#include <algorithm>
#include <functional>

#include "actors/runtime/zmq/rpc/return_address.hpp"
#include "actors/runtime/zmq/rpc/rpc_door.hpp"

namespace dkv::runtime {

namespace {
/// The clock also runs while the thread has no processor, which is not the sender's doing.
constexpr Duration kMaxCharge = 20ms;
}  // namespace

void CallScheduler::add(Envelope&& envelope) {
  const Origin& origin = std::get<ClientRequest>(envelope.message).call->origin;
  // A ZeroMQ connection keeps its order whatever the envelopes of its requests are.
  const std::string_view connection =
      origin.door == kRpcDoor ? routing_id_of(origin.connection) : origin.connection;
  const std::uint64_t sender = origin.sender;
  if (origin.door == kRpcDoor) shared_.backlogs[origin.thread].add(sender, Backlog::kWindow);
  waiting_.push(sender, std::move(envelope), std::hash<std::string_view>()(connection));
  measures_.queued_calls.set(waiting_.size());
}

Envelope CallScheduler::take() {
  last_sender_ = waiting_.next();
  measures_.queued_calls.set(waiting_.size() - 1);
  Envelope envelope = waiting_.pop(last_sender_);
  const Origin& origin = std::get<ClientRequest>(envelope.message).call->origin;
  if (origin.door == kRpcDoor) shared_.backlogs[origin.thread].add(last_sender_, -Backlog::kWindow);
  return envelope;
}

void CallScheduler::charge(Duration used) {
  waiting_.charge(last_sender_, static_cast<std::uint64_t>(std::min(used, kMaxCharge) / 1us));
}

}  // namespace dkv::runtime
