#include "gateway/server/node/threads/thread_count.hpp"

#include <algorithm>
#include <charconv>
#include <sstream>

#include "actors/runtime/request_thread.hpp"

namespace dkv {

namespace {

constexpr std::string_view kAutomaticThreads = "auto";
constexpr std::uint64_t kBudgetPerThread = std::uint64_t{32} << 20;

/// 0 if it is none.
std::size_t thread_number(std::string_view setting) {
  std::size_t count = 0;
  const char* const last = setting.data() + setting.size();
  return std::from_chars(setting.data(), last, count).ptr == last ? count : 0;
}

std::string usable_cores_text(const MachineCores& cores) {
  const double usable = cores.usable();
  std::ostringstream text;
  text << (usable < static_cast<double>(cores.in_affinity()) ? "the cgroup" : "the CPU affinity")
       << " allows " << usable << (usable == 1 ? " core" : " cores");
  return text.str();
}

}  // namespace

Result<void> check_thread_setting(std::string_view setting) {
  const std::size_t count = thread_number(setting);
  if (setting == kAutomaticThreads || (count >= 1 && count <= kMaxRequestThreads)) return {};
  return Error{Errc::bad_request,
               "must be a number from 1 to " + std::to_string(kMaxRequestThreads) + ", or auto"};
}

ThreadCount choose_thread_count(std::string_view setting, const MachineCores& cores, std::uint64_t budget) {
  const auto chosen = [&](std::size_t count, const std::string& source, const std::string& cap = {}) {
    return ThreadCount{count, "request threads: " + std::to_string(count) + " (" + source + "); " +
                                  usable_cores_text(cores) + cap};
  };
  if (setting.empty()) return chosen(1, "default; see --threads");
  const std::size_t carried = std::max<std::size_t>(1, budget / kBudgetPerThread);
  if (const std::size_t count = thread_number(setting); setting != kAutomaticThreads)
    return chosen(count, "--threads",
                  count > carried ? "; so many threads leave the shards little of --memory" : "");
  // Rounded down: a cgroup that exceeds its limit stops all threads for the rest of the period.
  const auto wanted = std::max<std::size_t>(1, static_cast<std::size_t>(cores.usable()));
  const std::size_t count = std::min({wanted, carried, kMaxRequestThreads});
  return chosen(count, "--threads auto",
                count == wanted               ? ""
                : count == kMaxRequestThreads ? ", but this is the maximum"
                                              : ", but more threads need a larger --memory");
}

}  // namespace dkv
