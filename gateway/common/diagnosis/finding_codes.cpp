#include "gateway/common/diagnosis/finding_codes.hpp"

#include <algorithm>
#include <array>
#include <cctype>

#include "messages/result.hpp"

namespace dkv {

namespace {

constexpr std::chrono::seconds kAtOnce{0};
constexpr std::chrono::seconds kIfItLasts{5};

constexpr FindingKind kFindingKinds[] = {
    {FindingCode::shard_unavailable, "shard_unavailable", Severity::critical, "DistrikvNoPrimary",
     kIfItLasts},
    {FindingCode::too_few_copies, "too_few_copies", Severity::critical, "DistrikvTooFewCopies", kIfItLasts},
    {FindingCode::disk_full, "disk_full", Severity::critical, "DistrikvDiskFull", kAtOnce},
    {FindingCode::no_sound_copy, "no_sound_copy", Severity::critical, "DistrikvNoSoundCopy", kIfItLasts},
    {FindingCode::no_keeper_majority, "no_keeper_majority", Severity::critical, "DistrikvNoKeeperMajority",
     kIfItLasts},
    {FindingCode::keepers_lost, "keepers_lost", Severity::critical, "DistrikvKeepersLost", kAtOnce},
    {FindingCode::cluster_split, "cluster_split", Severity::critical, "DistrikvClusterSplit", kAtOnce},
    {FindingCode::node_unreachable, "node_unreachable", Severity::problem, "DistrikvNodeDown"},
    {FindingCode::address_in_use, "address_in_use", Severity::problem},
    {FindingCode::credentials_refused, "credentials_refused", Severity::problem},
    {FindingCode::node_isolated, "node_isolated", Severity::problem},
    {FindingCode::node_starting, "node_starting", Severity::problem},
    {FindingCode::topology_outdated, "topology_outdated", Severity::problem},
    {FindingCode::release_outdated, "release_outdated", Severity::problem},
    {FindingCode::removal_blocked, "removal_blocked", Severity::problem},
    {FindingCode::writes_set_aside, "writes_set_aside", Severity::problem, "DistrikvWritesSetAside", kAtOnce},
    {FindingCode::node_problem, "node_problem", Severity::problem, "", kAtOnce},
    {FindingCode::node_slow, "node_slow", Severity::problem, "DistrikvNodeSick"},
    {FindingCode::disk_slow, "disk_slow", Severity::problem, "DistrikvSlowDisk"},
    {FindingCode::disk_hung, "disk_hung", Severity::problem, "DistrikvNodeSick"},
    {FindingCode::disk_failing, "disk_failing", Severity::problem, "DistrikvDiskFailing", kAtOnce},
    {FindingCode::bad_link, "bad_link", Severity::problem, "DistrikvNodeSick"},
    {FindingCode::rpc_port_closed, "rpc_port_closed", Severity::problem},
    {FindingCode::keeper_unreachable, "keeper_unreachable", Severity::problem, "DistrikvKeeperUnreachable"},
    {FindingCode::keeper_joining, "keeper_joining", Severity::problem},
    {FindingCode::keeper_cut_off, "keeper_cut_off", Severity::problem},
    {FindingCode::copy_missing, "copy_missing", Severity::problem},
    {FindingCode::copy_not_ready, "copy_not_ready", Severity::problem},
    {FindingCode::copy_filling, "copy_filling", Severity::problem},
    {FindingCode::copy_failed, "copy_failed", Severity::problem},
    {FindingCode::copy_damaged, "copy_damaged", Severity::problem, "DistrikvCopyDamaged", kIfItLasts},
    {FindingCode::copy_problem, "copy_problem", Severity::problem, "DistrikvNodeNotReady", kAtOnce},
    {FindingCode::replica_not_heard, "replica_not_heard", Severity::problem},
    {FindingCode::replica_behind, "replica_behind", Severity::problem},
    {FindingCode::replica_sick, "replica_sick", Severity::problem},
    {FindingCode::new_shard_unavailable, "new_shard_unavailable", Severity::problem},
    {FindingCode::keys_locked, "keys_locked", Severity::problem, "DistrikvKeysStayLocked"},
    {FindingCode::restore_unfinished, "restore_unfinished", Severity::problem},
    {FindingCode::certificate_expiring, "certificate_expiring", Severity::problem,
     "DistrikvCertificateExpires", kAtOnce},
    {FindingCode::certificate_untrusted, "certificate_untrusted", Severity::problem},
    {FindingCode::ca_switch_missed, "ca_switch_missed", Severity::problem},
    {FindingCode::node_keys_differ, "node_keys_differ", Severity::problem},
    {FindingCode::credentials_problem, "credentials_problem", Severity::problem, "", kAtOnce},
    {FindingCode::single_copy, "single_copy", Severity::warning},
    {FindingCode::copies_share_zone, "copies_share_zone", Severity::warning},
    {FindingCode::keepers_share_zone, "keepers_share_zone", Severity::warning},
    {FindingCode::zone_missing, "zone_missing", Severity::warning},
    {FindingCode::client_address_unreachable, "client_address_unreachable", Severity::warning},
    {FindingCode::old_files_kept, "old_files_kept", Severity::warning, "", kAtOnce},
    {FindingCode::scrub_overdue, "scrub_overdue", Severity::warning, "DistrikvScrubOverdue"},
    {FindingCode::disk_almost_full, "disk_almost_full", Severity::warning, "DistrikvDiskAlmostFull", kAtOnce},
    {FindingCode::memory_too_small, "memory_too_small", Severity::warning, "", kIfItLasts},
    {FindingCode::backup_stalled, "backup_stalled", Severity::warning, "DistrikvBackupStalled", kIfItLasts},
    {FindingCode::quota_full, "quota_full", Severity::warning, "DistrikvQuotaAlmostFull"},
    {FindingCode::quota_evicts_new_keys, "quota_evicts_new_keys", Severity::warning},
    {FindingCode::token_expiring, "token_expiring", Severity::warning, "DistrikvTokenExpires"},
    {FindingCode::ca_rotation_unfinished, "ca_rotation_unfinished", Severity::warning},
    {FindingCode::cluster_open, "cluster_open", Severity::warning},
    {FindingCode::ports_open, "ports_open", Severity::warning, "DistrikvOpenPorts"},
    {FindingCode::healing_pending, "healing_pending", Severity::notice},
    {FindingCode::slots_moving, "slots_moving", Severity::notice},
    {FindingCode::migration_limited, "migration_limited", Severity::notice},
    {FindingCode::shard_changing, "shard_changing", Severity::notice},
    {FindingCode::shard_volatile, "shard_volatile", Severity::notice},
    {FindingCode::node_leaving, "node_leaving", Severity::notice},
    {FindingCode::node_drained, "node_drained", Severity::notice},
    {FindingCode::single_keeper, "single_keeper", Severity::notice},
    {FindingCode::primaries_uneven, "primaries_uneven", Severity::notice},
    {FindingCode::memory_over_budget, "memory_over_budget", Severity::notice},
    {FindingCode::thread_full, "thread_full", Severity::notice},
    {FindingCode::space_unused, "space_unused", Severity::notice},
    {FindingCode::quota_uncounted, "quota_uncounted", Severity::notice},
    {FindingCode::mixed_releases, "mixed_releases", Severity::notice},
    {FindingCode::one_copy_writes, "one_copy_writes", Severity::notice},
};

const FindingKind& finding_kind(FindingCode code) {
  const auto* kind = std::ranges::find(kFindingKinds, code, &FindingKind::code);
  DKV_ASSERT(kind != std::end(kFindingKinds));
  return *kind;
}

}  // namespace

std::span<const FindingKind> finding_kinds() { return kFindingKinds; }

const FindingKind* find_finding_kind(std::string_view name) {
  const auto* kind = std::ranges::find(kFindingKinds, name, &FindingKind::name);
  return kind == std::end(kFindingKinds) ? nullptr : kind;
}

std::string runbook_of(FindingCode code) {
  std::string section(finding_kind(code).alert);
  for (char& letter : section) letter = static_cast<char>(std::tolower(letter));
  return section.empty() ? section : "findings.md#" + section;
}

std::string_view name_of(FindingCode code) { return finding_kind(code).name; }

Severity severity_of(FindingCode code) { return finding_kind(code).severity; }

std::string_view name_of(Severity severity) {
  constexpr std::array kNames{"critical", "problem", "warning", "notice"};
  return kNames.at(static_cast<std::size_t>(severity));
}

}  // namespace dkv
