// `distrikv lock`: takes a lock with the client, and reports its renewals to the command's guard.
#include <algorithm>
#include <array>
#include <climits>
#include <sys/wait.h>
#include <utility>

#include "gateway/cli/child_command.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/durations.hpp"
#include "gateway/cli/lock/guard.hpp"
#include "gateway/client/client.hpp"

namespace dkv::cli {

namespace {

constexpr int kLockTimedOut = 124;
constexpr int kLockLost = 125;
/// How often the lock and the signals are looked at.
constexpr std::chrono::milliseconds kLockPollInterval{25};
/// A longer wait for the command's other processes is reported, because it looks like a hang.
constexpr std::chrono::seconds kSilentLinger{2};
/// SIGTERM then comes at 40% of the TTL or later, which leaves time for a late renewal.
constexpr int kLeastGracesInTtl = 5;
constexpr int kDefaultGracesInTtl = 10;
constexpr DurationRange kGraceRange{std::chrono::milliseconds(1), kLeaseTtlRange.max / kLeastGracesInTtl,
                                    "from 0 to 4h48m", true};
constexpr const char* kKeyChanged = "its key was changed or deleted, or its lease has ended";

/// A release does not replace the cause of an earlier loss.
std::string why_stopped(const Lock& lock) {
  const auto loss = lock.loss();
  const bool was_refused = loss && loss->code != Errc::condition_failed && loss->code != Errc::lease_ended;
  return was_refused ? "a node has refused its holder: " + loss->message : kKeyChanged;
}

std::string host_and_pid() {
  std::array<char, HOST_NAME_MAX + 1> host{};
  ::gethostname(host.data(), host.size() - 1);
  return host.data() + (':' + std::to_string(::getpid()));
}

GuardOutcome run_under(const Lock& lock, CommandGuard& guard, const CommandSignals& signals, bool is_quiet) {
  auto renewed_at = lock.lease().renewed_at();
  guard.start(lock.token(), renewed_at);
  int interruption = 0;  // of the processes that outlive the command
  auto report_at = std::chrono::steady_clock::now() + kSilentLinger;
  while (true) {
    auto outcome = guard.wait(kLockPollInterval);
    const siginfo_t signal = signals.take();
    if (guard.is_lingering() && CommandGuard::asks_to_stop(signal.si_signo, true))
      interruption = signal.si_signo;
    if (outcome) {
      if (outcome->wait_status == 0) outcome->wait_status = W_EXITCODE(0, interruption);
      return *outcome;
    }
    if (!lock.held()) guard.stop();
    if (const auto latest = lock.lease().renewed_at(); latest != renewed_at)
      guard.extend(renewed_at = latest);
    if (signal.si_signo != 0) guard.forward(signal.si_signo, is_typed_signal(signal));
    const auto now = std::chrono::steady_clock::now();
    if (!guard.is_lingering()) report_at = now + kSilentLinger;
    if (now >= report_at && !std::exchange(is_quiet, true))
      warn("holding the lock for the processes that the command left running; --linger limits this");
  }
}

class LockCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "lock",
            .summary = "Run a command while holding a lock",
            .details =
                "Waits for the lock, and runs COMMAND with the fencing token in DISTRIKV_LOCK_TOKEN. "
                "Releases the lock when the command and the processes below it have ended. Daemons among "
                "them are ended.\n\nAll of them get SIGTERM if renewals fail, if the key changes, or if "
                "distrikv is killed. SIGKILL follows after the grace period.",
            .examples =
                "distrikv lock nightly -- ./report.sh\n"
                "distrikv lock nightly --wait 0 --quiet --conflict-exit-code 0 -- ./report.sh\n"
                "distrikv lock leader --value 10.0.0.7 --grace 10s -- ./server\n",
            .exit_codes =
                "the command's own, or 2 usage error or access denied, 3 cluster unavailable, 124 --wait ran "
                "out, "
                "125 the lock was lost, 126 the command cannot be executed, 127 it does not exist"};
  }

  void declare(Usage& usage) override {
    usage.argument("NAME", key_, "The lock's key");
    usage.trailing("COMMAND", misplaced_, "The command and its arguments");
    usage.parsed(
        "--ttl", "DURATION", ttl_, read_lease_ttl_option,
        "How long the lock outlives a crash: 2s to 24h (default: 15s, or five times a longer --grace)");
    usage.duration("--wait", lock_.timeout, kWaitRange,
                   "Give up after this time; 0 tries once (default: no limit)");
    usage
        .option("--conflict-exit-code", "N", conflict_code_,
                "Exit code if --wait runs out while the lock has a holder (default: 124)")
        .range(0, 255);
    usage.duration("--grace", grace_, kGraceRange,
                   "Time from SIGTERM to SIGKILL: at most a fifth of the TTL (default: a tenth)");
    usage.duration("--linger", linger_, kWaitRange,
                   "End the command's other processes this long after it has exited (default: no limit)");
    usage.flag("--quiet", is_quiet_,
               "Report only errors: no conflict, and no processes that outlive the command");
    usage.option("--value", "TEXT", lock_.value, "The key's value (default: HOST:PID)").not_empty();
  }

  std::vector<std::string>* trailing_words() override { return &command_; }

  Result<int> run(const GlobalOptions& options) override {
    if (command_.empty() || !misplaced_.empty())
      return Error{Errc::bad_request, "put the command after --, as in: distrikv lock NAME -- COMMAND"};
    const auto least_ttl = grace_.value_or(std::chrono::milliseconds(0)) * kLeastGracesInTtl;
    lock_.ttl = ttl_.value_or(std::max(lock_.ttl, least_ttl));
    if (lock_.ttl < least_ttl)
      return Error{
          Errc::bad_request,
          "--ttl must be at least five times --grace, so that the command ends before the lock does"};
    const CommandSignals signals;
    auto guard = CommandGuard::create({command_, lock_.ttl, grace_.value_or(lock_.ttl / kDefaultGracesInTtl),
                                       linger_, signals.original_mask()});
    if (!guard) return guard.error();

    const auto settings = client_options(options, kDefaultDeadline);  // may start threads
    if (!settings) return settings.error();
    Client client(*settings);
    int interruption = 0;
    lock_.is_cancelled = [&] { return interruption != 0 || (interruption = signals.take().si_signo) != 0; };
    lock_.on_outage = [has_warned = false](const Error& error) mutable {
      if (!std::exchange(has_warned, true)) warn("waiting for the cluster: " + error.message);
    };
    auto lock = client.lock(key_, lock_);
    if (lock_.is_cancelled()) {
      if (lock) std::ignore = lock->release();
      return signals.exit_by(interruption);
    }
    if (!lock && lock.error().code == Errc::condition_failed) return report_conflict(client, options.json);
    if (!lock && lock.error().code == Errc::unknown_outcome)  // a key that it has created ends with its lease
      return Error{Errc::unavailable, "the lock's shard did not answer, so the command was not run"};
    if (!lock) return lock.error();
    return finish(run_under(*lock, *guard, signals, is_quiet_), *lock, signals);
  }

 private:
  /// A permanent key is not a holder. As a quiet conflict, it would skip every run of a scheduled job.
  int report_conflict(Client& client, bool json) const {
    if (const auto key = client.get_record(key_); key && key->ttl_ms == 0 && !key->lease) {
      report(
          {Errc::condition_failed,
           "the lock's key has no lease or TTL, so it will never be released, and the command was not run. "
           "Choose another NAME, or delete the key"},
          json);
      return kLockTimedOut;
    }
    const Error conflict{
        Errc::condition_failed,
        "the lock's key exists, so the command was not run; see its holder with: distrikv get NAME"};
    if (!is_quiet_) report(conflict, json);
    return static_cast<int>(conflict_code_);
  }

  int finish(const GuardOutcome& outcome, Lock& lock, const CommandSignals& signals) const {
    const auto released = lock.release();
    const auto lost = [](const std::string& why) {
      print_escaped("distrikv: the lock was lost: " + why, stderr);
      return kLockLost;
    };
    switch (outcome.cause) {
      case GuardOutcome::Cause::not_renewed:
        if (released || released.error().code == Errc::condition_failed)
          return lost("it was not renewed in time");
        return lost("it was not renewed in time; " + released.error().message);
      case GuardOutcome::Cause::stopped:
        return lost(why_stopped(lock));
      case GuardOutcome::Cause::guard_died:
        return lost("the guard process has died");
      case GuardOutcome::Cause::exited:
        break;
    }
    if (outcome.left_processes && !is_quiet_) warn("ended the processes that the command left running");
    if (!released && released.error().code == Errc::condition_failed) return lost(kKeyChanged);
    if (!released) warn("the lock may stay until it expires: " + released.error().message);
    return signals.exit_like(outcome.wait_status);
  }

  std::string key_;
  std::vector<std::string> misplaced_;  // words between NAME and --
  std::vector<std::string> command_;
  LockOptions lock_{.value = host_and_pid()};
  std::optional<std::chrono::milliseconds> ttl_;
  std::optional<std::chrono::milliseconds> grace_;
  std::optional<std::chrono::milliseconds> linger_;
  std::int64_t conflict_code_ = kLockTimedOut;
  bool is_quiet_ = false;
};

}  // namespace

void add_lock_command(Commands& commands) { add<LockCommand>(commands); }

}  // namespace dkv::cli
