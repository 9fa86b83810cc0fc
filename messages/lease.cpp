#include "messages/lease.hpp"

#include <array>
#include <charconv>

#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

std::string to_string(const LeaseId& lease) {
  return std::to_string(lease.slot.value) + '-' + to_string(lease.version) + '-' +
         std::to_string(lease.ttl_ms);
}

std::optional<LeaseId> parse_lease(std::string_view text) {
  std::array<std::uint64_t, 4> numbers{};
  const char* at = text.data();
  const char* const end = at + text.size();
  for (std::uint64_t& number : numbers) {
    if (&number != numbers.data() && (at == end || *at++ != '-')) return std::nullopt;
    const auto [next, error] = std::from_chars(at, end, number);
    // Without leading zeros, each lease has one key.
    if (error != std::errc() || (*at == '0' && next != at + 1)) return std::nullopt;
    at = next;
  }
  const auto [slot, epoch, seq, ttl_ms] = numbers;
  if (at != end || slot >= kWireSlots || ttl_ms < kMinLeaseMs || ttl_ms > kMaxLeaseMs) return std::nullopt;
  return LeaseId{SlotId{static_cast<std::uint16_t>(slot)}, {Epoch{epoch}, Seq{seq}}, ttl_ms};
}

std::string lease_key(const LeaseId& lease) {
  return std::string(kLeasePrefix) + kLeaseTag + to_string(lease);
}

std::optional<LeaseId> lease_in(std::string_view key) {
  if (!key.starts_with(kLeasePrefix) || !key.substr(kLeasePrefix.size()).starts_with(kLeaseTag))
    return std::nullopt;
  return parse_lease(key.substr(kLeasePrefix.size() + 1));
}

}  // namespace dkv
