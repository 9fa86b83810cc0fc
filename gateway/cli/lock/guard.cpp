#include "gateway/cli/lock/guard.hpp"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <poll.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <sys/timerfd.h>
#include <sys/wait.h>

#include "gateway/cli/child_command.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/lock/descendants.hpp"
#include "gateway/cli/lock/guard_socket.hpp"
#include "gateway/client/leases/renewer.hpp"

namespace dkv::cli {

namespace {

using client::boot_time;
using std::chrono::nanoseconds;
using GuardCause = GuardOutcome::Cause;

/// How often the processes that outlive the command are looked at. Even daemons get this long.
constexpr std::chrono::milliseconds kLeftoverPause{200};

/// A message to the guard. The end of the stream means stop.
struct GuardOrder {
  nanoseconds renewed_at{};
  int signal = 0;
  bool is_typed = false;  // the signal
  Position token{};       // in the first one
};

/// A message from the guard. Nothing: it has begun to wait for processes that outlive the command.
using GuardReport = std::optional<GuardOutcome>;

Error guard_error() {
  return {Errc::io_error, std::string("cannot start the command's guard process: ") + std::strerror(errno)};
}

/// The state of the guard process.
class GuardProcess {
 public:
  GuardProcess(const CommandGuard::Options& options, Descriptor socket)
      : options_(options), socket_(std::move(socket)) {}

  [[noreturn]] void run() {
    ::prctl(PR_SET_NAME, "dkv-lock-guard");  // so that `killall distrikv` spares it
    ::prctl(PR_SET_CHILD_SUBREAPER, 1);
    sigset_t all;
    sigfillset(&all);
    ::sigprocmask(SIG_SETMASK, &all, nullptr);
    signals_ = Descriptor(::signalfd(-1, &all, SFD_CLOEXEC));
    GuardOrder first;
    if (signals_.get() < 0 || timer_.get() < 0 || !receive_from(socket_, first)) ::_exit(1);
    obey(first);
    if (boot_time() < terminate_at_) {
      spawn(first.token);
      supervise();
    } else {
      outcome_.cause = GuardCause::not_renewed;
    }
    send_over(socket_, GuardReport(outcome_));
    ::_exit(0);
  }

 private:
  void spawn(Position token) {
    const pid_t guard = ::getpid();
    command_ = ::fork();
    if (command_ < 0) ::_exit(report(guard_error(), false));
    if (command_ > 0) {
      ::setsid();
      return;
    }
    ::setenv("DISTRIKV_LOCK_TOKEN", to_string(token).c_str(), 1);
    become_command(options_.command, guard, options_.signal_mask);
  }

  /// Returns when no descendant is left. SIGKILL comes at 60% of the TTL at the latest (rule L3).
  void supervise() {
    for (; boot_time() < terminate_at_; wait_until(std::min(terminate_at_, check_at_))) {
      if (!reap()) return end_by(GuardCause::exited, terminate_at_);
      if (boot_time() >= check_at_) check_leftovers();
    }
    end_by(GuardCause::not_renewed, terminate_at_);
    outcome_.left_processes = reap();
    const nanoseconds kill_at = terminate_at_ + options_.grace;
    if (boot_time() < kill_at) terminate_descendants();  // not so after the machine was suspended
    while (reap() && boot_time() < kill_at) wait_until(kill_at);
    kill_descendants();
  }

  /// Returns whether any descendant is left.
  bool reap() {
    return reap_children(command_, [&](int status) {
      command_ = 0;
      outcome_.wait_status = status;
      is_interrupted_ = is_interrupted_ || WIFSIGNALED(status);
      check_at_ = boot_time() + kLeftoverPause;
      if (options_.linger) linger_until_ = boot_time() + *options_.linger;
    });
  }

  /// The lock stays held for a process such as the `sort` of `tee >(sort >out)`, as under flock(1). A daemon
  /// has a session of its own, and would never end.
  void check_leftovers() {
    check_at_ = boot_time() + kLeftoverPause;
    const auto is_of_job = [&](pid_t pid) { return ::getsid(pid) == job_session_; };
    if (is_interrupted_ || boot_time() >= linger_until_ || std::ranges::none_of(descendants(), is_of_job))
      return end_by(GuardCause::exited, boot_time());
    if (!std::exchange(is_lingering_, true)) send_over(socket_, GuardReport());
  }

  /// The first cause counts. Renewals no longer do.
  void end_by(GuardCause cause, nanoseconds time) {
    if (!std::exchange(is_ending_, true)) outcome_.cause = cause;
    terminate_at_ = std::min(terminate_at_, time);
  }

  /// Or until a child ends, or an order comes. Unlike poll's timeout, the timer counts a suspend.
  void wait_until(nanoseconds time) {
    const itimerspec when{{}, {time.count() / 1'000'000'000, time.count() % 1'000'000'000}};
    ::timerfd_settime(timer_.get(), TFD_TIMER_ABSTIME, &when, nullptr);
    std::array<pollfd, 3> sources{{{is_listening_ ? socket_.get() : -1, POLLIN, 0},
                                   {signals_.get(), POLLIN, 0},
                                   {timer_.get(), POLLIN, 0}}};
    ::poll(sources.data(), sources.size(), -1);
    signalfd_siginfo ignored{};
    if (sources[1].revents != 0) std::ignore = ::read(signals_.get(), &ignored, sizeof ignored);
    if (sources[0].revents == 0) return;
    GuardOrder order;
    is_listening_ = receive_from(socket_, order);
    is_listening_ ? obey(order) : end_by(GuardCause::stopped, boot_time());
  }

  void obey(const GuardOrder& order) {
    if (order.signal == 0) {
      if (!is_ending_) terminate_at_ = order.renewed_at + options_.ttl * 3 / 5 - options_.grace;
      return;
    }
    is_interrupted_ = is_interrupted_ || CommandGuard::asks_to_stop(order.signal, command_ == 0);
    if (command_ != 0) forward_signal(command_, order.signal, order.is_typed, job_group_);
  }

  const CommandGuard::Options& options_;
  Descriptor socket_;
  Descriptor signals_;
  Descriptor timer_{::timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC)};
  pid_t command_ = 0;  // 0 once it is reaped
  const pid_t job_group_ = ::getpgrp();
  const pid_t job_session_ = ::getsid(0);
  nanoseconds terminate_at_{};
  nanoseconds check_at_ = nanoseconds::max();  // of the processes that outlive the command
  nanoseconds linger_until_ = nanoseconds::max();
  bool is_interrupted_ = false;
  bool is_lingering_ = false;
  bool is_listening_ = true;
  bool is_ending_ = false;
  GuardOutcome outcome_;
};

}  // namespace

Result<CommandGuard> CommandGuard::create(const Options& options) {
  if (!can_find_descendants())
    return Error{Errc::io_error, "/proc is not mounted, so the command's processes could not be stopped"};
  std::array<int, 2> ends{};
  if (::prctl(PR_SET_CHILD_SUBREAPER, 1) != 0 ||
      ::socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends.data()) != 0)
    return guard_error();
  CommandGuard guard(Descriptor{ends[0]}, descendants());
  Descriptor guards_end(ends[1]);
  const pid_t pid = ::fork();
  if (pid < 0) return guard_error();
  if (pid > 0) return guard;
  guard.socket_.close();
  GuardProcess(options, std::move(guards_end)).run();
}

void CommandGuard::start(Position token, nanoseconds renewed_at) {
  send_over(socket_, GuardOrder{renewed_at, 0, false, token});
}

void CommandGuard::extend(nanoseconds renewed_at) { send_over(socket_, GuardOrder{renewed_at}); }

void CommandGuard::forward(int signal, bool is_typed) {
  send_over(socket_, GuardOrder{{}, signal, is_typed});
}

void CommandGuard::stop() { ::shutdown(socket_.get(), SHUT_WR); }

std::optional<GuardOutcome> CommandGuard::wait(std::chrono::milliseconds timeout) {
  pollfd source{socket_.get(), POLLIN, 0};
  if (::poll(&source, 1, static_cast<int>(timeout.count())) <= 0) return std::nullopt;
  GuardReport report;
  if (!receive_from(socket_, report)) {
    kill_descendants(inherited_);
    return GuardOutcome{};
  }
  is_lingering_ = is_lingering_ || !report;
  return report;
}

}  // namespace dkv::cli
