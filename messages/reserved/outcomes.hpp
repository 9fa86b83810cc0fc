// The outcomes of idempotent writes as a shard handles them: their keys and values without allocations, and
// the two events that end them. Both are deletes of keys that never exist, so older releases ignore them.
//
//   prefix zero:2 ff:8 'h' time_ms:8                  a horizon: earlier outcomes that expire by then may go
//   prefix zero:2 ff:8 'r' client_id:8 first:8 end:8  a Release
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "messages/frame.hpp"
#include "messages/once.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

inline constexpr std::size_t kOutcomeKeyBytes = kReservedPrefix.size() + 2 + 8 + 8;

inline bool is_outcome_key(std::string_view key) { return record_kind(key) == RecordKind::outcome; }

/// The bytes of outcome_key().
class OutcomeKey {
 public:
  OutcomeKey(std::uint16_t slot, OnceId id);
  /// Requires is_outcome_key(key).
  explicit OutcomeKey(std::string_view key) { key.copy(bytes_.data(), bytes_.size()); }
  std::string_view view() const { return {bytes_.data(), bytes_.size()}; }

 private:
  std::array<char, kOutcomeKeyBytes> bytes_{};
};

/// Requires is_outcome_key(key).
OnceId once_id_in(std::string_view key);

/// Appends what encode(Outcome) returns.
void append_outcome(std::string& bytes, std::uint64_t fingerprint, std::span<const OperationResult> results);

/// The key whose delete is a horizon.
std::string horizon_key(std::uint64_t time_ms);
/// The time of a horizon. Nothing for other events, and for a horizon that a migration has forwarded: another
/// shard's clock does not count.
std::optional<std::uint64_t> horizon_in(const Event& event);

/// The key whose delete logs a release.
std::string release_key(const Release& release);
/// Nothing for other events.
std::optional<Release> release_in(const Event& event);

}  // namespace dkv
