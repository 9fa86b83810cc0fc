// A quota refuses with Errc::disk_full, which released clients know. Its message tells it from a full disk.
#pragma once

#include <string_view>

#include "messages/result.hpp"

namespace dkv {

/// Starts the message. The prefix follows.
inline constexpr std::string_view kQuotaRefusal = "the quota \"";

inline bool is_quota_refusal(Errc code, std::string_view message) {
  return code == Errc::disk_full && message.starts_with(kQuotaRefusal);
}

}  // namespace dkv
