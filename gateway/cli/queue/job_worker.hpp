// The loop of `distrikv queue work`: takes a job, runs the command, extends the hold, and reports the result.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "gateway/cli/child_command.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/cli/queue/job_process.hpp"
#include "gateway/cli/queue/job_verdict.hpp"
#include "gateway/cli/queue/queue_nodes.hpp"

namespace dkv::cli {

/// Construct it before any thread starts.
class JobWorker {
 public:
  explicit JobWorker(WorkSettings settings);

  /// Returns the exit code.
  Result<int> run(const GlobalOptions& options);

 private:
  using Reply = Result<client::HttpReply>;
  enum class Stop : std::uint8_t { no, after_job, now };
  enum class Hold : std::uint8_t { held, ended_by_command, lost };

  struct Job {
    std::string id;
    std::string receipt;
    std::int64_t try_number = 0;
    std::chrono::nanoseconds held_from{};  // the hold began no earlier than this boot_time()
    Hold hold = Hold::held;
  };

  Result<void> connect(const GlobalOptions& options);
  /// Nothing: the worker is done.
  Result<std::optional<client::HttpReply>> next_job();
  bool is_queue_empty();
  Reply take(std::chrono::milliseconds wait, std::chrono::nanoseconds give_up_at);
  /// Returns the worker's exit code if it cannot go on, and otherwise 0.
  Result<int> run_job(const client::HttpReply& taken);
  Result<void> supervise(Job& job);
  Result<void> extend(Job& job, const std::function<bool()>& gives_up);
  /// Returns as run_job() does.
  Result<int> carry_out(Job& job, const JobVerdict& verdict);
  Result<void> settle(Job& job, const JobVerdict& verdict);
  bool needs_extension(const Job& job) const;
  QueueRequest extension_of(const Job& job) const;
  QueueRequest settlement_of(const Job& job, const JobVerdict& verdict) const;
  QueueRequest receipt_request(const Job& job, const char* method, const std::string& query) const;
  void note_ended_receipt(Job& job) const;

  /// Repeats the request through outages, until `gives_up`. That also cancels an attempt, unless the request
  /// has its own rule.
  Reply persist(
      QueueRequest request, const std::function<bool()>& gives_up,
      const std::function<void()>& before_resend = [] {});
  /// Each prints one line for an outage, however often it is called.
  void report_outage(const std::string& cause);
  void report_outage_end();
  /// The boot_time() at which a stop ends the command.
  std::chrono::nanoseconds end_of_grace() const;
  /// Waits at most `time` for a signal or the command's end. Returns whether the worker is stopping.
  bool attend(std::chrono::nanoseconds time = {});

  const WorkSettings settings_;
  const CommandSignals signals_;
  const StopFile stop_file_;
  const std::string worker_header_;
  std::optional<QueueNodes> nodes_;
  JobProcess process_;
  std::chrono::milliseconds timeout_{};
  std::chrono::nanoseconds sent_at_{};  // of the last attempt
  Stop stop_ = Stop::no;
  std::chrono::nanoseconds stopping_since_{};
  int last_signal_ = 0;
  bool is_in_outage_ = false;
  bool was_paused_ = false;  // the queue, at the last count
};

}  // namespace dkv::cli
