// Requests that change the cluster's layout, and which shard has which slots: /v1/nodes/NODE,
// /v1/copies/SHARD/NODE, /v1/keepers, /v1/min-in-sync, /v1/shards/SHARD and /v1/rebalance.
#pragma once

#include "gateway/http/server/connection.hpp"
#include "gateway/http/server/target.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

inline constexpr std::string_view kNodesPath = "/v1/nodes/";
inline constexpr std::string_view kCopiesPath = "/v1/copies/";
inline constexpr std::string_view kKeepersPath = "/v1/keepers";
inline constexpr std::string_view kMinInSyncPath = "/v1/min-in-sync";
inline constexpr std::string_view kEnableTransactionsPath = "/v1/enable/transactions";
inline constexpr std::string_view kEnableResiliencePath = "/v1/enable/resilience";
inline constexpr std::string_view kShardsPath = "/v1/shards/";
inline constexpr std::string_view kRebalancePath = "/v1/rebalance";

/// What a request to one of these paths asks for. `name`: see Context. Errors: bad_request.
Result<rpc::Control> read_layout(const Request& request, const Target& target,
                                 const Result<std::string>& name);

}  // namespace dkv::http
