#include "gateway/cli/lock/lease_report.hpp"

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/text/escaping.hpp"

namespace dkv::cli {

namespace {

Cell lease_state_cell(const ListedLease& lease) {
  if (lease.is_revoked) return {"revoked", Tone::warning};
  return {lease.waits_for.empty() ? "live" : "waits for " + escape_controls(lease.waits_for)};
}

}  // namespace

void print_lease_table(const std::vector<ListedLease>& leases) {
  if (leases.empty()) return print_escaped("No leases.");
  Table table({"LEASE", "OWNER", "TTL", "LEFT", "STATE", "WAITERS", "KEYS", "FIRST KEY"});
  for (const ListedLease& lease : leases) {
    table.add({{to_string(lease.id)},
               {lease.owner_name.empty() ? "-" : lease.owner_name},
               {format_duration(std::chrono::milliseconds(lease.id.ttl_ms))},
               {format_duration(std::chrono::milliseconds(lease.left_ms))},
               lease_state_cell(lease),
               {std::to_string(lease.waiters)},
               {std::to_string(lease.key_count) + (lease.has_more_keys ? "+" : "")},
               {lease.keys.empty() ? "-" : escape_controls(lease.keys.front())}});
  }
  table.print();
}

void print_lease(const ListedLease& lease) {
  print_lease_table({lease});
  if (!lease.keys.empty()) print_escaped("\nKeys:");
  for (const std::string& key : lease.keys) print_escaped("  " + escape_controls(key));
  if (lease.key_count > lease.keys.size()) print_escaped("  and more");
}

void print_revoked_lease(const lease_admin::Entry& lease) {
  const std::string when =
      lease.left_ms <= 1 ? "now" : "in " + format_duration(std::chrono::milliseconds(lease.left_ms));
  print_escaped("Revoked " + to_string(lease.id) + ". Its keys go " + when + ".");
}

}  // namespace dkv::cli
