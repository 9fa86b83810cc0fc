// Runs the command of `distrikv lock` below a guard process, which ends it unless it keeps hearing of
// renewals. The guard has a session of its own, so it acts even when `distrikv` or its whole job is killed or
// stopped. The command stays in the job's process group, so the terminal and job control work as usual.
#pragma once

#include <chrono>
#include <csignal>
#include <optional>
#include <string>
#include <sys/types.h>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "messages/ids.hpp"
#include "messages/result.hpp"

namespace dkv::cli {

/// How the command ended. None of its processes is left.
struct GuardOutcome {
  enum class Cause {
    exited,       ///< by itself
    not_renewed,  ///< the lock could not have been trusted for the grace period
    stopped,      ///< by CommandGuard::stop()
    guard_died,
  };
  Cause cause = Cause::guard_died;
  int wait_status = 0;          // Cause::exited only
  bool left_processes = false;  // Cause::exited only: they were ended
};

class CommandGuard {
 public:
  struct Options {
    std::vector<std::string> command;
    std::chrono::milliseconds ttl{};
    /// From SIGTERM to SIGKILL. At most a fifth of the TTL.
    std::chrono::milliseconds grace{};
    /// How long processes may outlive the command. Not set: no limit. Daemons never may.
    std::optional<std::chrono::milliseconds> linger{};
    sigset_t signal_mask{};  // of the command
  };

  /// Forks the guard, so call it before any thread starts, with CommandSignals in place. Errors: io_error.
  static Result<CommandGuard> create(const Options& options);

  // None of these four blocks. Times are those of CLOCK_BOOTTIME.

  /// Starts the command, unless `renewed_at` is too old already. Call it once, and first.
  void start(Position token, std::chrono::nanoseconds renewed_at);
  /// `renewed_at`: when the last confirmed renewal was sent.
  void extend(std::chrono::nanoseconds renewed_at);
  /// To the command's first process. `is_typed`: the terminal has sent it to the job's process group, so it
  /// goes to the command's group if that is another one. After a signal that asks_to_stop(), no process may
  /// outlive the command.
  void forward(int signal, bool is_typed);
  /// Sends SIGTERM to all its processes, and SIGKILL after the grace period. So does the destructor.
  void stop();

  /// Nothing if the command still runs after `timeout`.
  std::optional<GuardOutcome> wait(std::chrono::milliseconds timeout);
  /// Whether wait() has learned that the command has exited, and that the guard waits for its other
  /// processes.
  bool is_lingering() const { return is_lingering_; }
  /// SIGHUP also asks a running command to reload.
  static bool asks_to_stop(int signal, bool has_exited) {
    return signal == SIGINT || signal == SIGQUIT || signal == SIGTERM || (signal == SIGHUP && has_exited);
  }

 private:
  CommandGuard(Descriptor socket, std::vector<pid_t> inherited)
      : socket_(std::move(socket)), inherited_(std::move(inherited)) {}

  Descriptor socket_;
  std::vector<pid_t> inherited_;  // children from before the exec, as in `distrikv lock ... > >(tee log)`
  bool is_lingering_ = false;
};

}  // namespace dkv::cli
