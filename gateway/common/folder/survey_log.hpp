// Reads the log of a copy that is not running, without changing it.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "actors/log/log.hpp"
#include "actors/runtime/posix_disk.hpp"

namespace dkv {

/// See Log::verify().
inline Result<LogSurvey> survey_log(const std::string& folder,
                                    const std::optional<Log::StoreReach>& store = {},
                                    const Log::Take& take = {}) {
  Log log(std::make_unique<PosixDisk>(folder, PosixDisk::Access::read_only), LogOptions{});
  return log.verify(
      store, [](std::uint64_t) {}, take);
}

}  // namespace dkv
