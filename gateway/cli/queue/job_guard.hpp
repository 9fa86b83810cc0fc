// The process between `distrikv queue work` and one run of its command. It ends all the command's processes
// at the time limit, on the worker's order, when the worker has died, or when a signal has killed the
// command. It also relays the command's stderr, for as long as a process has that open.
#pragma once

#include <chrono>
#include <csignal>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "gateway/cli/queue/stderr_relay.hpp"

namespace dkv::cli {

struct JobCommand {
  std::vector<std::string> words;
  std::map<std::string, std::string> environment;  // added to the worker's
  std::string stop_file;                           // exists once the worker is stopping
  std::optional<std::chrono::milliseconds> time_limit;
  sigset_t signal_mask{};
};

struct JobOutcome {
  enum class Cause : std::uint8_t { exited, time_limit, ordered, guard_died };
  Cause cause = Cause::guard_died;
  int wait_status = 0;    // Cause::exited only
  bool is_stuck = false;  // a process has survived SIGKILL
  StreamTail stderr_tail;
};

/// Call it in a forked process, whose stdin is the job. Each message on `socket` is the number of a signal:
/// SIGTERM orders the end of all processes, and any other goes to the first one. The guard answers with one
/// JobOutcome, and then sends its parent SIGCHLD.
[[noreturn]] void become_job_guard(const JobCommand& command, Descriptor socket);

}  // namespace dkv::cli
