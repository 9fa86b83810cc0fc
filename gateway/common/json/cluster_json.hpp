// JSON that describes a node, the cluster, users and quotas.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "messages/result.hpp"
#include "messages/status.hpp"
#include "topology/topology.hpp"

namespace dkv::http {

/// The error of a node that is not ready, with the members that are not, and why.
std::string not_ready_json(const NodeStatus& status);
/// Users without their hashes and keys.
std::string user_json(const User& user);
std::string users_json(const std::vector<User>& users);
/// `failure`: the token may or may not have taken effect.
std::string token_json(std::string_view name, std::string_view token, const Error* failure = nullptr,
                       const std::vector<std::string>& warnings = {});
std::string status_json(const NodeStatus& status);
/// Its parts about one copy's transactions and leases.
nlohmann::ordered_json transactions_json(const TransactionStatus& status);
nlohmann::ordered_json leases_json(const KeyLeaseStatus& status);
/// A quota's settings.
nlohmann::ordered_json quota_json(const Quota& quota);
/// A list of quotas with their sizes. The counters are those of one node, unless the caller has added them
/// up.
nlohmann::ordered_json quotas_json(const std::vector<QuotaStatus>& quotas, bool with_counters);
/// Without the slots one by one: each shard has its ranges and their count.
std::string topology_json(const Topology& topology);
/// The part of it that a watch needs to follow the cluster, on one line.
std::string cluster_json(const Topology& topology);

}  // namespace dkv::http
