// A client's request on its way through the node: from a port to the router, to a shard, and back with its
// reply. A call has one owner at a time, and each step moves only the pointer.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "actors/runtime/measures.hpp"
#include "actors/runtime/request_summary.hpp"
#include "actors/runtime/time.hpp"
#include "messages/content_type.hpp"
#include "messages/rpc.hpp"

namespace dkv {

class SampledRequest;
struct Call;
using CallPtr = std::unique_ptr<Call>;

/// The Origin::door of the calls that the node's cutter makes. Their replies return to it.
inline constexpr std::uint8_t kCutterDoor = 255;

/// The port and the connection of a request. Never shown to anyone: it holds a ZeroMQ routing id.
struct Origin {
  std::uint8_t door = 0;
  /// A shard runs the requests of one connection in order (R26). Empty: the sender awaits each reply.
  std::string connection{};
  Asked asked = Asked::node;
  TimePoint came{};
  TypedPlaces typed{};  // of its operations
  RequestSummary summary{};
  std::shared_ptr<const SampledRequest> sampled{};  // only while `top` samples
  /// Senders take turns. Each user is one, or in an open cluster each client address. 0 is the node itself.
  std::uint64_t sender = 0;
  /// Optional. The port sets the flag once nobody awaits the reply, and the call may then be left out.
  std::shared_ptr<const std::atomic<bool>> abandoned{};
  /// The request thread whose router takes the call, and to which its reply returns.
  std::uint8_t thread = 0;
  /// `connection` only orders the writes of a stream, whose server records them in the slow log itself.
  bool is_stream = false;

  bool is_abandoned() const { return abandoned && abandoned->load(std::memory_order_relaxed); }
};

struct Call {
  /// The operations of a larger call that one shard executes.
  struct Part {
    std::uint64_t whole = 0;               // the router's number for that call
    std::vector<std::uint32_t> indexes{};  // of its operations there
  };

  Call() = default;
  Call(Origin from, rpc::Request asked) : origin(std::move(from)), request(std::move(asked)) {}

  bool is_part() const { return part.whole != 0; }
  /// Sets the reply, with the request's id. It keeps the trace of earlier waits unless `given` has one.
  void answer(rpc::Reply&& given) {
    reply.request_id = request.request_id;
    reply.body = std::move(given.body);
    reply.session = std::move(given.session);
    if (given.trace) reply.trace = std::move(given.trace);
  }
  /// Frees the operations and their bytes once they have run, unless the sender gets them back.
  void release_operations() {
    if (on_reply) return;
    std::vector<Operation>().swap(request.operations);
    request.owner.reset();
  }

  Origin origin;
  /// Its views stay valid as long as request.owner lives.
  rpc::Request request;
  rpc::Reply reply;
  /// Set by a sender in this process, who gets the call back with its reply and its operations. It may run on
  /// any thread, and must not wait. A call that is lost, as when its shard leaves the node, is only
  /// destroyed.
  std::function<void(CallPtr)> on_reply;
  Part part;
};

inline CallPtr make_call(rpc::Request request, std::function<void(CallPtr)> on_reply = {}) {
  auto call = std::make_unique<Call>();
  call->request = std::move(request);
  call->on_reply = std::move(on_reply);
  return call;
}

/// Hands an answered call back to its sender in this process. Requires on_reply, which is empty afterwards.
inline void return_call(CallPtr call) {
  const auto on_reply = std::exchange(call->on_reply, nullptr);
  on_reply(std::move(call));
}

inline void return_call(CallPtr call, rpc::Reply&& reply) {
  call->answer(std::move(reply));
  return_call(std::move(call));
}

}  // namespace dkv
