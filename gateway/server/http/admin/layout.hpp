// Requests that change the cluster's layout, and which shard has which slots. routes.cpp has their paths.
#pragma once

#include "gateway/server/http/context.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

/// Adds the query to `parameters`, and returns the command. `name`: see Context. Errors: bad_request.
using ReadLayout = Result<rpc::Control>(const Request& request, const Target& target, const std::string& name,
                                        Parameters& parameters);
ReadLayout read_node, read_copy, read_shard, read_rebalance, read_keepers, read_min_in_sync, read_heal,
    read_heal_pause, read_drain, read_compression;

Answer change_layout(const Context& context, const Request& request, const Target& target, ReadLayout& read);

template <ReadLayout& read>
Answer handle_layout(const Context& context, const Request& request, const Target& target) {
  return change_layout(context, request, target, read);
}

}  // namespace dkv::http
