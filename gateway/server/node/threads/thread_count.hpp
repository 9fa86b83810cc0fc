// Turns --threads into a number of request threads.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "gateway/server/node/threads/machine_cores.hpp"
#include "messages/result.hpp"

namespace dkv {

struct ThreadCount {
  std::size_t count = 1;
  std::string description{};  // for the log: how many, and why
};

/// bad_request unless `setting` is "auto" or a number from 1 to kMaxRequestThreads.
Result<void> check_thread_setting(std::string_view setting);

/// `setting` has passed that check, or is empty for the default. `budget` is --memory.
ThreadCount choose_thread_count(std::string_view setting, const MachineCores& cores, std::uint64_t budget);

}  // namespace dkv
