// The requests that handlers send to their node. Each waits for the reply, for at most the call timeout.
#pragma once

#include <memory>
#include <utility>

#include "gateway/server/http/context.hpp"

namespace dkv::http {

/// `Body` is the reply that the request expects. Errors: the node's; internal for any other reply.
template <class Body>
Result<Body> ask_node(const Context& context, rpc::Request request, Scope scope = Scope::node) {
  rpc::Reply reply = context.backend.call(std::move(request), context.options.call_timeout, scope);
  if (auto* body = std::get_if<Body>(&reply.body)) return std::move(*body);
  const auto* error = std::get_if<Error>(&reply.body);
  return error != nullptr ? *error : Error{Errc::internal, "unexpected reply from the node; see its log"};
}

/// With the disk's health, the problems and the quotas.
inline Result<NodeStatus> ask_status(const Context& context) {
  rpc::Request request;
  request.type = rpc::Type::status;
  request.with_disk = request.with_problems = request.reads_format_8 = true;
  return ask_node<NodeStatus>(context, std::move(request));
}

inline Result<rpc::ControlReply> send_command(const Context& context, rpc::Control command,
                                              Scope scope = Scope::node) {
  rpc::Request request;
  request.type = rpc::Type::control;
  request.control = std::make_shared<const rpc::Control>(std::move(command));
  return ask_node<rpc::ControlReply>(context, std::move(request), scope);
}

}  // namespace dkv::http
