#include "gateway/cli/queue/job_verdict.hpp"

#include <algorithm>
#include <fmt/core.h>
#include <poll.h>
#include <random>
#include <sys/wait.h>

#include "gateway/cli/child_command.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/text/utf8_prefix.hpp"

namespace dkv::cli {

namespace {

using JobCause = JobOutcome::Cause;

constexpr std::chrono::milliseconds kLongestJobPause = std::chrono::minutes(10);
constexpr std::size_t kMaxJobCauseBytes = 200;

/// As after `| head`. A command that prints would then fail every job.
bool has_lost_stdout_reader() {
  pollfd output{STDOUT_FILENO, 0, 0};
  return ::poll(&output, 1, 0) > 0;
}

/// Up to a quarter is left out at random, so that jobs that fail together do not return together.
std::chrono::milliseconds pause_after_try(std::int64_t try_number, std::chrono::milliseconds pause) {
  for (; try_number > 1 && pause.count() > 0 && pause < kLongestJobPause; --try_number)
    pause = std::min(2 * pause, kLongestJobPause);
  std::random_device random;
  return pause -
         std::chrono::milliseconds(std::uniform_int_distribution<std::int64_t>(0, pause.count() / 4)(random));
}

/// 0 unless the command has exited by itself.
int exit_code_in(const JobOutcome& outcome) {
  return outcome.cause == JobCause::exited && WIFEXITED(outcome.wait_status)
             ? WEXITSTATUS(outcome.wait_status)
             : 0;
}

std::string describe_job_failure(const WorkSettings& settings, const JobOutcome& outcome) {
  if (outcome.cause == JobCause::guard_died) return "its guard process killed";
  if (outcome.cause == JobCause::time_limit)
    return fmt::format("time limit exceeded ({})",
                       format_duration(settings.time_limit.value_or(std::chrono::milliseconds())));
  const int code = exit_code_in(outcome);
  return code != 0 ? fmt::format("exit code {}", code)
                   : fmt::format("signal {}", WTERMSIG(outcome.wait_status));
}

/// Valid UTF-8 that a node accepts as a job's error. Lists show only its start, so the last line of stderr is
/// there too. A progress bar ends its lines with CR.
std::string with_stderr_tail(const std::string& failure, const StreamTail& tail) {
  const Json raw = std::string(tail.bytes.data(), tail.size);
  auto text = Json::parse(raw.dump(-1, ' ', false, Json::error_handler_t::replace)).get<std::string>();
  text.erase(text.find_last_not_of(" \t\r\n") + 1);
  if (text.empty()) return failure;
  // Less the two separators, and the rest of a character that the cut would split.
  const std::size_t tail_bytes = jobs::kMaxJobErrorBytes - failure.size() - kMaxJobCauseBytes - 6;
  if (text.size() > tail_bytes) text.erase(0, utf8_prefix(text, text.size() - tail_bytes).size());
  const std::size_t last_line = text.find_first_not_of(" \t", text.find_last_of("\r\n") + 1);
  const std::string cause(utf8_prefix(text.substr(last_line), kMaxJobCauseBytes));
  return failure + ": " + cause + (cause == text ? "" : '\n' + text);
}

JobVerdict judge_try(const WorkSettings& settings, const JobOutcome& outcome, std::int64_t try_number,
                     bool is_stopping) {
  const int code = exit_code_in(outcome);
  if (outcome.cause == JobCause::exited && outcome.wait_status == 0) return {JobStep::finish};
  if (outcome.cause == JobCause::ordered) return {JobStep::snooze};
  if (code != 0 && code == settings.snooze_exit) return {JobStep::snooze, settings.first_pause};
  const bool is_permanent = code != 0 && code == settings.permanent_exit;
  const bool is_last = try_number >= settings.tries;
  JobVerdict verdict{.step = is_permanent || is_last ? JobStep::set_aside : JobStep::give_back,
                     .failure = describe_job_failure(settings, outcome)};
  verdict.error = with_stderr_tail(verdict.failure, outcome.stderr_tail);
  if (is_stopping && !is_permanent && outcome.cause != JobCause::time_limit) {
    verdict.step = JobStep::snooze;
  } else if (!is_permanent && (code == kCannotExecute || code == kNoSuchCommand)) {
    verdict.exit_code = code;
    verdict.exit_reason = "that means that a program cannot be started";
  } else if (has_lost_stdout_reader()) {
    verdict.exit_code = kUnavailable;
    verdict.exit_reason = "stdout is closed";
  } else if (!is_last) {
    verdict.delay = pause_after_try(try_number, settings.first_pause);
  }
  return verdict;
}

}  // namespace

JobVerdict judge_job(const WorkSettings& settings, const JobOutcome& outcome, std::int64_t try_number,
                     bool is_stopping) {
  JobVerdict verdict = judge_try(settings, outcome, try_number, is_stopping);
  if (outcome.is_stuck) {
    verdict.exit_code = kUnavailable;
    verdict.exit_reason = "a process of the command is stuck: it has survived SIGKILL";
  }
  return verdict;
}

}  // namespace dkv::cli
