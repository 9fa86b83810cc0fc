// The adapter for released programs. The wire format and the installed headers fix three conventions: an
// error whose text marks it as progress, fields with several meanings, and states sent as words. Only this
// file knows them; all other code uses the functions below.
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

// Progress of a layout command. Released CLIs match both strings.

inline constexpr std::string_view kProgressPrefix = "under way: ";
inline constexpr std::string_view kProgressSuffix = ". Send the command again to go on";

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

// Arguments of a command, which share Control::node and Control::amount.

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

/// As peer::LeaseGrant::sent_ns: the replica is stopping. Older primaries see only an expired lease.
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
  other,
};

inline constexpr std::array<std::string_view, static_cast<std::size_t>(State::other)> kStateNames{
    "starting", "recovering", "copying",   "comparing", "contradicted",
    "empty",    "replaced",   "read_only", "failed",    "stopped"};

inline State state_of(const MemberStatus& member) {
  return static_cast<State>(std::find(kStateNames.begin(), kStateNames.end(), member.state) -
                            kStateNames.begin());
}

/// Requires state != State::other.
inline void set_state(MemberStatus& member, State state) {
  member.state = kStateNames.at(static_cast<std::size_t>(state));
}

}  // namespace dkv::compat
