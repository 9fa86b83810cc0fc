// What the HTTP API answers with: statuses, and JSON as text that ends with a newline. Never throws on
// content: bytes that are not UTF-8 are shown as U+FFFD.
#pragma once

#include <nlohmann/json_fwd.hpp>
#include <string>
#include <string_view>
#include <vector>

#include "messages/result.hpp"
#include "messages/status.hpp"
#include "topology/topology.hpp"

namespace dkv::http {

/// On one line, unless `indent` is given.
std::string json_text(const nlohmann::ordered_json& json, int indent = -1);
nlohmann::ordered_json error_object(std::string_view code, std::string_view message);

/// The HTTP status that says best what a client can do about an error.
int http_status(Errc code);
/// {"error":{"code":…,"message":…}}
std::string error_json(std::string_view code, std::string_view message);
/// The same for a batch that is refused whole, with the index of the operation that is the reason.
std::string error_json(const Error& failure, std::size_t operation);
/// Adds that field to `object`, which is JSON with at least one field.
std::string with_error(std::string object, const Error& failure);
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
/// A list of quotas with their sizes. The counters are those of one node, unless the caller has added them up.
nlohmann::ordered_json quotas_json(const std::vector<QuotaStatus>& quotas, bool with_counters);
/// Without the slots one by one: each shard has its ranges and their count.
std::string topology_json(const Topology& topology);
/// The part of it that a watch needs to follow the cluster, on one line.
std::string cluster_json(const Topology& topology);

}  // namespace dkv::http
