#include "gateway/cli/lock/lease_report.hpp"

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/escaping.hpp"

namespace dkv::cli {

namespace {

/// "45s", "12m", "24h", rounded up.
std::string lease_time_text(std::uint64_t ms) {
  const std::uint64_t seconds = (ms + 999) / 1000;
  if (seconds <= 120) return std::to_string(seconds) + 's';
  const std::uint64_t minutes = (seconds + 59) / 60;
  return minutes <= 120 ? std::to_string(minutes) + 'm' : std::to_string((minutes + 59) / 60) + 'h';
}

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
               {lease_time_text(lease.id.ttl_ms)},
               {lease_time_text(lease.left_ms)},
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
  const std::string when = lease.left_ms <= 1 ? "now" : "in " + lease_time_text(lease.left_ms);
  print_escaped("Revoked " + to_string(lease.id) + ". Its keys go " + when + ".");
}

}  // namespace dkv::cli
