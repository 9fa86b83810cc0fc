// A write that a transaction has worked out but not yet applied. Applying it needs no read and cannot fail.
#pragma once

#include <cstdint>
#include <string>

#include "messages/ids.hpp"
#include "messages/lease.hpp"

namespace dkv {

struct PlannedWrite {
  std::uint32_t operation = 0;  // its index in the whole batch
  bool removes = false;         // else it is a put
  std::string key{};
  std::string value{};
  std::string content_type{};  // empty: none
  // At most one of these is not zero. If all are zero, the record never expires.
  std::uint64_t ttl_ms = 0;      // a new TTL, which starts when the write is applied
  std::uint64_t expires_ms = 0;  // the expiry time of the record that it replaces, which it keeps
  LeaseId lease{};               // to which it is attached
  bool operator==(const PlannedWrite&) const = default;
};

/// The version that a planned write got when it was applied.
struct WrittenVersion {
  std::uint32_t operation = 0;
  Position version{};
  bool operator==(const WrittenVersion&) const = default;
};

}  // namespace dkv
