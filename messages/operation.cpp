#include "messages/operation.hpp"

#include <algorithm>
#include <charconv>
#include <utility>

#include "messages/content_type.hpp"
#include "messages/text/duration_text.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv {

namespace {
Error malformed_lease() { return {Errc::bad_request, "the lease id is malformed"}; }

bool is_lease_ttl(const Ttl& ttl) { return ttl.ms >= kMinLeaseMs && ttl.ms <= kMaxLeaseMs; }

Result<void> check_lease_use(const Operation& operation) {
  if (kind_of(operation.code).subject == OperationKind::Subject::new_lease) {
    if (operation.ttl.kind == Ttl::Kind::limited && is_lease_ttl(operation.ttl)) return {};
    return Error{Errc::bad_request, "the TTL of a lease must be between 2 s and 24 h"};
  }
  if (!kind_of(operation.code).takes_lease)
    return Error{Errc::bad_request, "only put and touch take a lease"};
  return is_lease_ttl(operation.ttl) && operation.lease_slot.value < kWireSlots ? Result<void>()
                                                                                : malformed_lease();
}
}  // namespace

const std::vector<OpCode>& all_operations() {
  static const std::vector<OpCode> all = [] {
    std::vector<OpCode> found;
    for (std::size_t number = 1; number <= detail::kLastOpCode; ++number) {
      if (const auto code = static_cast<OpCode>(number); !is_on_lease(code)) found.push_back(code);
    }
    return found;
  }();
  return all;
}

OperationResult aborted() {
  return OperationResult::failed(Errc::aborted, "batch aborted; nothing was written");
}

OperationResult too_large_for_one_reply() {
  return OperationResult::failed(Errc::too_large,
                                 "the values are too large for one reply: ask for fewer keys");
}

namespace {
/// It has a valid key, and none of the options that check_all() looks at. Most operations are such.
bool is_plain(const Operation& operation) {
  return (operation.code == OpCode::get || operation.code == OpCode::put) && !operation.key.empty() &&
         operation.key.size() <= kMaxKeyBytes && !is_reserved(operation.key) && !operation.is_prefix &&
         operation.content_type.empty() && operation.ttl.kind == Ttl::Kind::forever &&
         operation.condition.value.empty() && operation.bounds.min <= operation.bounds.max;
}

[[gnu::flatten, gnu::noinline]] Result<void> check_all(const Operation& operation, std::size_t max_value_bytes) {
  if (kind_of(operation.code).subject == OperationKind::Subject::lease && !operation.attaches())
    return lease_in(operation.key) ? Result<void>() : malformed_lease();
  if (operation.key.empty() && !operation.is_prefix)
    return Error{Errc::bad_request, "the key is empty: it must have 1 to 480 bytes"};
  if (operation.key.size() > kMaxKeyBytes) {
    return Error{Errc::too_large,
                 "the key has " + std::to_string(operation.key.size()) + " bytes: at most 480 are allowed"};
  }
  if (is_reserved(operation.key)) {
    return Error{Errc::bad_request, "keys that begin with the bytes ff ff 64 6b 76 ff are reserved"};
  }
  if (operation.value.size() > max_value_bytes) {
    return Error{Errc::too_large, "the value has " + std::to_string(operation.value.size()) +
                                      " bytes: at most " + std::to_string(max_value_bytes) + " are allowed"};
  }
  if (kind_of(operation.code).needs_record && operation.condition.kind == Condition::Kind::missing) {
    return Error{Errc::bad_request, "delete and touch cannot require the key to be missing"};
  }
  if (!operation.content_type.empty() && !is_content_type(operation.content_type)) {
    return Error{
        Errc::bad_request,
        "the Content-Type must be a type/subtype, optionally with parameters, of at most 255 bytes: "
        "printable ASCII, or UTF-8 in quotes"};
  }
  if (operation.ttl.kind == Ttl::Kind::limited && (operation.ttl.ms == 0 || operation.ttl.ms > kMaxTtlMs))
    return Error{Errc::bad_request, "the TTL must be between 1 ms and 100 years"};
  if (kind_of(operation.code).needs_ttl && operation.ttl.kind == Ttl::Kind::keep)
    return Error{Errc::bad_request, "touch requires a new TTL, or 'forever'"};
  if (operation.condition.value.size() > max_value_bytes) {
    return Error{Errc::too_large, "if_value has " + std::to_string(operation.condition.value.size()) +
                                      " bytes: at most " + std::to_string(max_value_bytes) + " are allowed"};
  }
  if (operation.uses_lease()) return check_lease_use(operation);
  if (operation.bounds.min > operation.bounds.max) return Error{Errc::bad_request, "min is greater than max"};
  if (operation.code == OpCode::check && operation.condition.kind == Condition::Kind::none)
    return Error{Errc::bad_request, "a check needs a condition"};
  if (!operation.is_prefix) return {};
  if (writes(operation)) return Error{Errc::bad_request, "only get and check take a prefix"};
  if (operation.code == OpCode::check && operation.condition.kind != Condition::Kind::version)
    return Error{Errc::bad_request, "the condition of a prefix must be if_match, with the ETag of a get"};
  return {};
}
}  // namespace

[[gnu::flatten]] Result<void> check(const Operation& operation, std::size_t max_value_bytes) {
  if (is_plain(operation) && operation.value.size() <= max_value_bytes) return {};
  return check_all(operation, max_value_bytes);
}

Result<void> check_not_timestamp(std::uint64_t ttl_ms) {
  constexpr std::uint64_t kDayMs = std::uint64_t{24} * 60 * 60 * 1000;
  constexpr std::uint64_t kFiftyYearsMs = 18'263 * kDayMs;
  constexpr std::uint64_t kNinetyNineYearsMs = 99 * (365 * kDayMs);
  if (ttl_ms <= kFiftyYearsMs || ttl_ms >= kNinetyNineYearsMs) return {};
  return Error{Errc::bad_request, "the TTL is longer than 50 years. Is it a timestamp? Give the time from now"};
}

Result<Ttl> parse_ttl(std::string_view text) {
  if (text == "forever") return Ttl{};
  if (text == "keep") return Ttl{Ttl::Kind::keep};
  const auto ms = static_cast<std::uint64_t>(parse_duration(text).value_or(std::chrono::milliseconds()).count());
  if (auto checked = check_not_timestamp(ms); !checked) return checked.error();
  if (ms > 0 && ms <= kMaxTtlMs) return Ttl{Ttl::Kind::limited, ms};
  return Error{Errc::bad_request,
               "the TTL must be 'forever', 'keep', or a duration with ms, s, m, h or d, such as 30s or 1h30m, of "
               "at most 100 years"};
}

std::optional<Position> parse_position(std::string_view text) {
  Position position;
  const char* const end = text.data() + text.size();
  const auto epoch = std::from_chars(text.data(), end, position.epoch.value);
  if (epoch.ec != std::errc() || epoch.ptr == end || *epoch.ptr != '-') return std::nullopt;
  const auto seq = std::from_chars(epoch.ptr + 1, end, position.seq.value);
  if (seq.ec != std::errc() || seq.ptr != end) return std::nullopt;
  return position;
}

std::optional<std::int64_t> parse_counter(std::string_view value) {
  std::int64_t number = 0;
  const char* end = value.data() + value.size();
  const auto [at, error] = std::from_chars(value.data(), end, number);
  if (error != std::errc() || at != end || std::to_string(number) != value) return std::nullopt;
  return number;
}

}  // namespace dkv
