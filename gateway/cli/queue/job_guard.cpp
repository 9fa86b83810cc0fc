#include "gateway/cli/queue/job_guard.hpp"

#include <array>
#include <cstdlib>
#include <cstring>
#include <fcntl.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/wait.h>

#include "actors/runtime/timespec.hpp"
#include "gateway/cli/child_command.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/lock/descendants.hpp"
#include "gateway/cli/lock/guard_socket.hpp"

namespace dkv::cli {

namespace {

/// From SIGTERM to SIGKILL, and from then until a process counts as stuck.
constexpr std::chrono::seconds kJobEndTime{5};
/// A process may fork between the search and the signal, so SIGKILL is repeated.
constexpr std::chrono::milliseconds kJobKillInterval{25};

[[noreturn]] void fail_to_start_job() {
  print_escaped(std::string("distrikv: cannot start the command: ") + std::strerror(errno), stderr);
  ::_exit(kCannotExecute);
}

class JobGuard {
 public:
  JobGuard(Descriptor socket, Descriptor signals, Descriptor pipe, pid_t command, std::string stop_file)
      : socket_(std::move(socket)),
        signals_(std::move(signals)),
        relay_(std::move(pipe)),
        stop_file_(std::move(stop_file)),
        command_(command) {}

  void run(std::optional<std::chrono::milliseconds> time_limit) {
    const Time limit_at = time_limit ? now() + *time_limit : Time::max();
    while (command_ != 0 && !is_ending() && now() < limit_at) wait_until(limit_at);
    if (command_ != 0 && !is_ending()) outcome_.cause = JobOutcome::Cause::time_limit;
    // A killed script could not end its programs, and they would run on beside the next try.
    if (command_ != 0 || WIFSIGNALED(outcome_.wait_status)) end_processes();
    relay_.read_pipe();
    outcome_.stderr_tail = relay_.tail();
    relay_.step();
    while (!relay_.is_flushed() && !is_ending()) wait_until(Time::max());
    send_over(socket_, outcome_);
    ::kill(::getppid(), SIGCHLD);
    socket_.close();
    while (!relay_.is_done()) wait_until(Time::max());
  }

 private:
  using Time = std::chrono::steady_clock::time_point;
  static Time now() { return std::chrono::steady_clock::now(); }

  bool is_ending() const { return has_end_order_ || outcome_.cause == JobOutcome::Cause::time_limit; }

  /// If the worker has died, its hold is running out, so the processes get no time.
  void end_processes() {
    const auto has_worker = [&] { return socket_.get() >= 0; };
    if (has_worker()) terminate_descendants();
    for (const Time until = now() + kJobEndTime; reap() && has_worker() && now() < until;) wait_until(until);
    for (const Time until = now() + kJobEndTime; reap() && now() < until;
         wait_until(now() + kJobKillInterval)) {
      for (const pid_t pid : descendants()) ::kill(pid, SIGKILL);
    }
    outcome_.is_stuck = reap();
  }

  /// Returns whether any descendant is left.
  bool reap() {
    return reap_children(command_, [&](int status) {
      read_signals();
      command_ = 0;
      outcome_.wait_status = status;
    });
  }

  /// Or until a child ends, an order comes, or output has been relayed.
  void wait_until(Time time) {
    const timespec timeout = to_timespec(time - now());
    std::array<pollfd, 3> sources{{{socket_.get(), POLLIN, 0}, {signals_.get(), POLLIN, 0}, relay_.source()}};
    ::ppoll(sources.data(), sources.size(), &timeout, nullptr);
    if (sources[2].revents != 0) relay_.step();
    if (sources[1].revents != 0) read_signals();
    reap();
    if (sources[0].revents != 0) obey();
  }

  void read_signals() {
    for (signalfd_siginfo signal{}; ::read(signals_.get(), &signal, sizeof signal) > 0;) {
      if (is_for_worker(signal) && ::getppid() == worker_)
        ::kill(worker_, static_cast<int>(signal.ssi_signo));
    }
  }

  /// The command may signal its parent, as with `kill $PPID`. A subshell that does so cannot be told from a
  /// service manager that signals all processes, so other senders may only begin the worker's stop.
  bool is_for_worker(const signalfd_siginfo& signal) const {
    if (command_ == 0 || signal.ssi_code != SI_USER) return false;
    if (static_cast<pid_t>(signal.ssi_pid) == command_) return true;
    const auto number = static_cast<int>(signal.ssi_signo);
    const bool is_stop = number == SIGTERM || number == SIGINT || number == SIGHUP || number == SIGQUIT;
    return is_stop && ::access(stop_file_.c_str(), F_OK) != 0;
  }

  void obey() {
    int signal = SIGTERM;
    if (!receive_from(socket_, signal)) socket_.close();
    if (signal == SIGTERM) {
      if (command_ != 0 && !is_ending()) outcome_.cause = JobOutcome::Cause::ordered;
      has_end_order_ = true;
    } else if (command_ != 0) {
      ::kill(command_, signal);
    }
  }

  Descriptor socket_;
  Descriptor signals_;
  StderrRelay relay_;
  const std::string stop_file_;
  const pid_t worker_ = ::getppid();
  pid_t command_;  // 0 once it is reaped
  bool has_end_order_ = false;
  JobOutcome outcome_{.cause = JobOutcome::Cause::exited, .stderr_tail = {}};
};

}  // namespace

void become_job_guard(const JobCommand& command, Descriptor socket) {
  ::setsid();
  ::prctl(PR_SET_NAME, "dkv-job-guard");  // so that `killall distrikv` spares it
  ::prctl(PR_SET_CHILD_SUBREAPER, 1);
  sigset_t all;
  sigfillset(&all);
  ::sigprocmask(SIG_SETMASK, &all, nullptr);
  Descriptor signals(::signalfd(-1, &all, SFD_CLOEXEC | SFD_NONBLOCK));
  std::array<int, 2> pipe{};
  const pid_t guard = ::getpid();
  const pid_t child = signals.get() >= 0 && ::pipe2(pipe.data(), O_CLOEXEC) == 0 ? ::fork() : -1;
  if (child < 0) fail_to_start_job();
  if (child == 0) {
    ::setsid();
    ::dup2(pipe[1], STDERR_FILENO);
    for (const auto& [name, value] : command.environment) ::setenv(name.c_str(), value.c_str(), 1);
    become_command(command.words, guard, command.signal_mask);
  }
  for (const int unused : {STDIN_FILENO, STDOUT_FILENO, pipe[1]}) ::close(unused);
  JobGuard(std::move(socket), std::move(signals), Descriptor(pipe[0]), child, command.stop_file)
      .run(command.time_limit);
  ::_exit(0);
}

}  // namespace dkv::cli
