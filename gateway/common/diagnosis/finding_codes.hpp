// The kinds of findings. Programs match their names, so a released name never changes. To add one, give it a
// row in finding_codes.cpp and in gateway/docs/findings.md.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

namespace dkv {

/// The worst comes first.
enum class Severity : std::uint8_t {
  critical,  ///< a problem that stops requests or failovers, or endangers the last copy
  problem,   ///< the cluster is not healthy
  warning,   ///< a risk in a healthy cluster
  notice,    ///< a change in progress, or a setting to know of
};

enum class FindingCode : std::uint8_t {
  shard_unavailable,
  too_few_copies,
  disk_full,
  no_sound_copy,
  no_keeper_majority,
  keepers_lost,
  cluster_split,
  node_unreachable,
  address_in_use,
  credentials_refused,
  node_isolated,
  node_starting,
  topology_outdated,
  release_outdated,
  removal_blocked,
  writes_set_aside,
  node_problem,
  node_slow,
  disk_slow,
  disk_hung,
  disk_failing,
  bad_link,
  rpc_port_closed,
  keeper_unreachable,
  keeper_joining,
  keeper_cut_off,
  copy_missing,
  copy_not_ready,
  copy_filling,
  copy_failed,
  copy_damaged,
  copy_problem,
  replica_not_heard,
  replica_behind,
  replica_sick,
  new_shard_unavailable,
  keys_locked,
  restore_unfinished,
  certificate_expiring,
  certificate_untrusted,
  ca_switch_missed,
  node_keys_differ,
  credentials_problem,
  single_copy,
  copies_share_zone,
  keepers_share_zone,
  zone_missing,
  client_address_unreachable,
  old_files_kept,
  scrub_overdue,
  disk_almost_full,
  memory_too_small,
  backup_stalled,
  quota_full,
  quota_evicts_new_keys,
  token_expiring,
  ca_rotation_unfinished,
  cluster_open,
  ports_open,
  healing_pending,
  slots_moving,
  migration_limited,
  shard_changing,
  shard_volatile,
  node_leaving,
  node_drained,
  single_keeper,
  primaries_uneven,
  memory_over_budget,
  thread_full,
  space_unused,
  quota_uncounted,
  mixed_releases,
  one_copy_writes,
};

struct FindingKind {
  FindingCode code;
  std::string_view name;
  Severity severity;
  /// The rule in scripts/prometheus/alerts.yml, which is also a section of the manual's runbook. May be
  /// empty.
  std::string_view alert{};
  /// Set if a node can have it as a NodeCondition: how long that must last before the node logs it. Failovers
  /// and restarts cause shorter ones.
  std::optional<std::chrono::seconds> delay{};
};

std::span<const FindingKind> finding_kinds();
/// Null for a name that this release does not have.
const FindingKind* find_finding_kind(std::string_view name);
/// The page and section of the manual, or an empty string.
std::string runbook_of(FindingCode code);
std::string_view name_of(FindingCode code);
Severity severity_of(FindingCode code);
std::string_view name_of(Severity severity);

}  // namespace dkv
