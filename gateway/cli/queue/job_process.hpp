// One run of the command of `distrikv queue work`, as the worker sees it. The command runs below a guard, and
// in a session of its own, so Ctrl-C reaches only the worker, which lets the job end.
#pragma once

#include <string>
#include <string_view>
#include <sys/types.h>
#include <vector>

#include "gateway/cli/queue/job_guard.hpp"
#include "messages/result.hpp"

namespace dkv::cli {

class JobProcess {
 public:
  /// Requires that no earlier command runs. Its end raises SIGCHLD. Errors: io_error.
  Result<void> start(const JobCommand& command, std::string_view input);
  /// Also reaps what earlier commands have left behind.
  bool is_running();
  /// Once is_running() has returned false.
  const JobOutcome& outcome() const { return outcome_; }
  /// To the command's first process, if that runs.
  void forward(int signal) const;
  /// Has all its processes get SIGTERM, and SIGKILL 5 s later. It does not wait, and may be repeated.
  void end() const { forward(SIGTERM); }

 private:
  Descriptor socket_;  // to the guard, until that has reported
  JobOutcome outcome_;
  std::vector<pid_t> earlier_;  // processes that are not this command's
};

/// A file that appears when the worker is stopping. It is one of the worker's descriptors in /proc, so it
/// needs no writable folder, and is never left behind.
class StopFile {
 public:
  StopFile();

  std::string path() const;
  void create() const;

 private:
  int number_;
};

}  // namespace dkv::cli
