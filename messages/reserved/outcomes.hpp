// The outcomes of idempotent writes as a shard handles them: their keys and values without allocations, and
// the event that expires them.
//
// A horizon is a delete of the key `prefix zero:2 ff:8 'h' time_ms:8`, which never exists. It says that every
// earlier outcome that expires by that time may be dropped. For older releases it deletes nothing.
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

}  // namespace dkv
