// The file `seal`, in which a clean stop records where the log ends. Without it, a damaged or truncated last
// turn looks like a torn one. It is not part of a segment, because a truncation would remove it too.
//
//   seal    := "dkvseal\n" is_final u32, count u32, head epoch u64, head seq u64, segment*,
//              XXH3-64 of all before it
//   segment := number u64, a copy of its header (log_segment.hpp); oldest first, at least one
//
// All little-endian. The file is overwritten in place, so that a full disk can be sealed too. Bytes after the
// checksum are ignored. Older releases ignore the file.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "actors/log/log_segment.hpp"

namespace dkv {

inline constexpr const char* kSealFile = "seal";

struct LogSeal {
  /// The last segment was durable up to here. That stays true until a newer segment exists.
  Position head;
  /// False once the log has been appended to: `head` is then only a lower bound.
  bool is_final = true;
  /// By segment number; never empty. A header has the salt, without which no turn can be read.
  std::map<std::uint64_t, SegmentHeader> headers;

  std::uint64_t last_segment() const { return headers.rbegin()->first; }
};

std::string encode_log_seal(const LogSeal& seal);
/// Nothing if it is damaged.
std::optional<LogSeal> decode_log_seal(std::string_view bytes);

}  // namespace dkv
