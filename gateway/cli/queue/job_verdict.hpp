// What `distrikv queue work` does with a job whose command has ended, and the settings that decide it.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "gateway/cli/queue/job_guard.hpp"
#include "gateway/common/queue/job_names.hpp"

namespace dkv::cli {

struct WorkSettings {
  std::string queue;
  std::vector<std::string> command;
  std::chrono::milliseconds hold = std::chrono::seconds(30);
  std::int64_t tries = jobs::kDefaultJobTries;       // a failure of this try, or a later one, is final
  std::int64_t take_tries = jobs::kDefaultJobTries;  // a take sets a job aside that has had so many
  std::chrono::milliseconds first_pause = std::chrono::seconds(1);
  std::optional<std::chrono::milliseconds> longest_wait;  // for a job
  std::optional<std::chrono::milliseconds> time_limit;
  std::optional<std::chrono::milliseconds> grace_period;
  std::int64_t permanent_exit = 0;  // 0: none
  std::int64_t snooze_exit = 0;     // 0: none
  bool ends_when_empty = false;
};

enum class JobStep : std::uint8_t { finish, give_back, snooze, set_aside };

struct JobVerdict {
  JobStep step = JobStep::snooze;
  std::chrono::milliseconds delay{};  // until the next try, if there is one
  std::string failure{};              // such as "exit code 9"; empty if the try has not failed
  std::string error{};                // to store with the job: the failure, and the end of stderr
  int exit_code = 0;                  // of the worker, if it cannot go on
  const char* exit_reason = "";
};

JobVerdict judge_job(const WorkSettings& settings, const JobOutcome& outcome, std::int64_t try_number,
                     bool is_stopping);

}  // namespace dkv::cli
