#include "gateway/common/json/leases.hpp"

#include "gateway/text/json_bytes.hpp"

namespace dkv::http {

namespace {

nlohmann::ordered_json listed_lease_json(const ListedLease& lease) {
  nlohmann::ordered_json json{{"lease", to_string(lease.id)},
                              {"shard", lease.shard},
                              {"ttl_ms", lease.id.ttl_ms},
                              {"left_ms", lease.left_ms},
                              {"revoked", lease.is_revoked},
                              {"key_count", lease.key_count},
                              {"key_count_is_exact", !lease.has_more_keys},
                              {"keys", nlohmann::ordered_json::array()},
                              {"waiters", lease.waiters}};
  if (!lease.owner_name.empty()) json["owner"] = lease.owner_name;
  if (!lease.waits_for.empty()) set_bytes(json, "waits_for", lease.waits_for);
  for (const std::string& key : lease.keys) set_bytes(json["keys"].emplace_back(), "key", key);
  return json;
}

}  // namespace

nlohmann::ordered_json lease_page_json(const LeasePage& page) {
  nlohmann::ordered_json json{{"leases", nlohmann::ordered_json::array()},
                              {"unavailable_shards", page.unavailable_shards}};
  for (const ListedLease& lease : page.leases) json["leases"].push_back(listed_lease_json(lease));
  if (page.next) json["cursor"] = to_string(page.next);
  return json;
}

nlohmann::ordered_json revoked_lease_json(const lease_admin::Entry& lease) {
  return {{"lease", to_string(lease.id)}, {"left_ms", lease.left_ms}};
}

}  // namespace dkv::http
