// Replies of members and routers, to whoever asked.
#pragma once

#include <memory>
#include <utility>
#include <variant>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "messages/peer/peer.hpp"
#include "messages/rpc.hpp"
#include "topology/members.hpp"

namespace dkv {

/// Sends an answered call to its port, or a part to the router that made it.
inline void send_reply(NodeId node, CallPtr&& call, Effects& out) {
  const Role sender = call->origin.door == kCutterDoor ? Role::cutter : Role::client;
  const Role role = call->is_part() ? Role::router : sender;
  const ShardId thread{call->origin.thread};
  out.send({node, role, thread}, ClientReply{std::move(call)});
}

inline void send_reply(NodeId node, CallPtr&& call, rpc::Reply&& reply, Effects& out) {
  call->answer(std::move(reply));
  send_reply(node, std::move(call), out);
}

/// Answers with `body`, such as an Error.
inline void send_answer(NodeId node, CallPtr&& call, decltype(rpc::Reply::body) body, Effects& out) {
  send_reply(node, std::move(call), {0, std::move(body)}, out);
}

/// See Origin::abandoned.
inline Error abandoned_error() {
  return {Errc::unavailable, "the request was not run, because its client had stopped waiting"};
}

inline OperationResult moved_result(std::shared_ptr<const Moved> moved) {
  OperationResult result;
  result.code = Errc::moved;
  result.moved = std::move(moved);
  return result;
}

/// Of a page, or of operations that all are: another node's.
inline rpc::Reply moved_reply(const rpc::Request& request, std::shared_ptr<const Moved> moved) {
  if (request.type == rpc::Type::scan) {
    rpc::ScanReply page;
    page.moved = std::move(moved);
    return {request.request_id, std::move(page)};
  }
  const OperationResult result = moved_result(std::move(moved));
  return {request.request_id, std::vector<OperationResult>(request.operations.size(), result)};
}

/// To a waiting request that has had no effect.
inline rpc::Reply repeat_reply(const rpc::Request& request) {
  return {request.request_id, std::vector{OperationResult::failed(Errc::repeat, {})}};
}

/// Of a key whose slot is another shard's.
inline OperationResult moved_result(const Topology& topology, std::string_view key) {
  const ShardInfo& owner = *topology.find_shard(topology.owner_of(key));
  return moved_result(std::make_shared<const Moved>(to_primary(topology, owner)));
}

/// The answer to a peer's request, so far without content.
template <class Reply, class Request>
Reply peer_reply(const Request& request, decltype(Reply::outcome) outcome) {
  Reply reply;
  reply.shard = request.shard;
  reply.process = request.process;
  reply.request = request.request;
  reply.outcome = outcome;
  return reply;
}

/// To a watcher, about one question.
inline peer::ChangesReply changes_reply(const peer::ChangesRequest& request, peer::PullOutcome outcome) {
  return peer_reply<peer::ChangesReply>(request, outcome);
}

}  // namespace dkv
