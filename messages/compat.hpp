// The adapter for released programs. The wire format and the installed headers fix three conventions: errors
// with a marker in their message, fields with several meanings, and states sent as words. Only this file
// knows them; all other code uses the functions below.
#pragma once

#include <algorithm>
#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "messages/result.hpp"
#include "messages/rpc.hpp"
#include "messages/status.hpp"

namespace dkv::compat {

// Markers. Released clients read an error as exactly a code and a message, and act on the code. So a marker
// tells apart two errors with one code. Each is part of the protocol, and must not be reworded: see
// README.md.

/// Starts the message of an Errc::disk_full that a quota has caused. The prefix follows.
inline constexpr std::string_view kQuotaRefusal = "the quota \"";

inline bool is_quota_refusal(Errc code, std::string_view message) {
  return code == Errc::disk_full && message.starts_with(kQuotaRefusal);
}

/// In the message of an Errc::overloaded, if the write would be accepted without its idempotency key.
inline constexpr std::string_view kNoSpaceForOutcomes = "idempotent writes are filling the disk";

// Progress of a layout command. Released CLIs match both strings.

inline constexpr std::string_view kProgressPrefix = "under way: ";
inline constexpr std::string_view kProgressSuffix = ". Send the command again to go on";

/// The reply to a command that is complete in this version of the topology.
inline std::string done_in(std::uint64_t version) {
  return "done, in topology version " + std::to_string(version);
}

/// The reply to a command that was accepted and is waiting for `step`.
inline Error in_progress(std::string_view step) {
  return {Errc::unavailable, std::string(kProgressPrefix).append(step).append(kProgressSuffix)};
}

/// The step given to in_progress(), or nothing if `error` is a failure.
inline std::optional<std::string> step_in_progress(const Error& error) {
  std::string_view text = error.message;
  if (error.code != Errc::unavailable || !text.starts_with(kProgressPrefix)) return std::nullopt;
  text.remove_prefix(kProgressPrefix.size());
  if (text.ends_with(kProgressSuffix)) text.remove_suffix(kProgressSuffix.size());
  return std::string(text);
}

// Arguments of a command, which share Control::node, Control::names and Control::amount.

/// The node that the command acts on. Empty if there is none.
inline std::string subject_node(const rpc::Control& command) {
  return rpc::concerns_slots(command.action) ? std::string() : command.node;
}

/// add_shard: the name of a StoreKind, not validated. Empty selects the default.
inline const std::string& store_name(const rpc::Control& command) { return command.node; }
inline void set_store_name(rpc::Control& command, std::string name) { command.node = std::move(name); }

/// add_shard, weigh_shard. 0 if none was given.
inline std::uint64_t weight(const rpc::Control& command) { return command.amount; }
inline void set_weight(rpc::Control& command, std::uint64_t value) { command.amount = value; }

/// remove_copy: how many in-sync copies must remain, including the primary's.
inline std::uint64_t min_copies(const rpc::Control& command) { return command.amount; }
inline void set_min_copies(rpc::Control& command, std::uint64_t copies) { command.amount = copies; }

/// remove_node: whether a replica may be dropped when no other node can take it.
inline bool allows_fewer_copies(const rpc::Control& command) { return command.amount == 1; }
inline void set_allows_fewer_copies(rpc::Control& command, bool allows) { command.amount = allows ? 1 : 0; }

/// limit_moves: KiB per second for each destination shard. 0 pauses migration.
inline std::uint64_t move_rate_kib(const rpc::Control& command) { return command.amount; }
inline void set_move_rate_kib(rpc::Control& command, std::uint64_t rate) { command.amount = rate; }

/// set_min_in_sync: how many in-sync copies a write needs, including the primary's.
inline std::uint64_t min_in_sync(const rpc::Control& command) { return command.amount; }
inline void set_min_in_sync(rpc::Control& command, std::uint64_t copies) { command.amount = copies; }

/// set_healing, pause_healing.
inline std::uint64_t heal_ms(const rpc::Control& command) { return command.amount; }
inline void set_heal_ms(rpc::Control& command, std::uint64_t ms) { command.amount = ms; }

/// raise_epochs: the lowest topology version that will do.
inline std::uint64_t min_version(const rpc::Control& command) { return command.amount; }
inline void set_min_version(rpc::Control& command, std::uint64_t version) { command.amount = version; }

/// add_node, move_node, set_zone. It follows the node's addresses, if the command has any.
inline std::optional<std::string> zone(const rpc::Control& command) {
  const std::size_t place = command.action == rpc::ControlAction::set_zone ? 0 : rpc::kNodeAddresses;
  return command.names.size() == place + 1 ? std::optional(command.names.back()) : std::nullopt;
}
/// Call it after setting the addresses. An empty name means no zone.
inline void add_zone(rpc::Control& command, const std::string& name) {
  if (!name.empty()) command.names.push_back(name);
}

// Flags in peer::NodeQuery::request.

/// Asks for NodeState::health.
inline constexpr std::uint64_t kAsksForHealth = std::uint64_t{1} << 55;
/// With kAsksForHealth, it also asks for NodeState::copies.
inline constexpr std::uint64_t kAsksForSizes = std::uint64_t{1} << 53;

/// As peer::LeaseGrant::sent_ns: the replica is stopping.
inline constexpr std::uint64_t kRevokedLease = 0;

// The two meanings of MemberStatus::lag_events.

/// How many events a replica is behind its primary. 0 for a primary.
inline std::uint64_t replication_lag(const MemberStatus& member) {
  return member.primary ? 0 : member.lag_events;
}

/// Roughly how many records a primary has yet to receive in a slot migration. 0 for a replica.
inline std::uint64_t records_to_migrate(const MemberStatus& member) {
  return member.primary ? member.lag_events : 0;
}
inline void set_records_to_migrate(MemberStatus& primary, std::uint64_t records) {
  primary.lag_events = records;
}

/// The values of MemberStatus::state that programs act on. The rest are only displayed, and read as `other`.
enum class State : std::uint8_t {
  starting,
  recovering,
  copying,
  comparing,
  contradicted,
  empty,
  replaced,
  read_only,
  failed,
  stopped,
  too_few_copies,  ///< a primary refuses writes, but stays ready
  damaged,         ///< its store or log cannot be opened
  other,
};

inline constexpr std::array<std::string_view, static_cast<std::size_t>(State::other)> kStateNames{
    "starting", "recovering", "copying", "comparing", "contradicted",   "empty",
    "replaced", "read_only",  "failed",  "stopped",   "too_few_copies", "damaged"};

/// A replica fetches events from its primary's log. It reads as State::other.
inline constexpr std::string_view kCatchingUp = "catching_up";

inline State state_of(const MemberStatus& member) {
  return static_cast<State>(std::find(kStateNames.begin(), kStateNames.end(), member.state) -
                            kStateNames.begin());
}

inline bool lacks_copies(const MemberStatus& member) { return state_of(member) == State::too_few_copies; }

/// Requires state != State::other.
inline void set_state(MemberStatus& member, State state) {
  member.state = kStateNames.at(static_cast<std::size_t>(state));
}

}  // namespace dkv::compat
