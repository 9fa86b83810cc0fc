#include "gateway/cli/restore/record_writer.hpp"

#include <algorithm>
#include <chrono>
#include <deque>
#include <map>
#include <optional>
#include <utility>

#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/wait.hpp"
#include "messages/compat.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// Sending a whole window may take long on a slow link, and repeating it would only add to the queue.
ClientOptions writer_options(const RestoreJob& job) {
  return with_deadline(job.connection, std::max(job.connection.deadline, job.patience / 2));
}

class RecordWriter {
 public:
  RecordWriter(const RestoreJob& job, BatchSource& stream, const WriteHooks& hooks)
      : job_(job), client_(writer_options(job)), stream_(stream), hooks_(hooks), rate_(job.settings.rate) {}

  Result<WriteCounts> run() {
    while (!stream_.is_finished() || !in_flight_.empty() || !failed_.empty()) {
      for (; !failed_.empty() && failed_.front().retry_at <= Steady::now(); failed_.pop_front())
        submit(std::move(failed_.front()));
      if (auto sent = submit_new_batches(); !sent) return sent.error();
      if (auto answered = take_answers(); !answered) return answered.error();
    }
    return counts_;
  }

 private:
  using Steady = std::chrono::steady_clock;
  static constexpr std::chrono::milliseconds kPollTime{1};
  static constexpr std::chrono::milliseconds kRetryTime{100};
  /// A node learns with a delay that the restore has freed a quota's space on other nodes.
  static constexpr std::chrono::milliseconds kQuotaReportTime{3000};

  struct Attempt {
    BatchSource::BatchPtr batch;
    Steady::time_point first_sent{};
    Steady::time_point retry_at{};
    bool may_be_written = false;  // an earlier attempt had an unknown outcome
  };

  /// The stream's window ends the loop.
  Result<void> submit_new_batches() {
    while (Steady::now() >= paused_until_) {
      DKV_TRY(auto batch, stream_.take(std::chrono::milliseconds(0)));
      if (batch == nullptr) break;
      if (hooks_.before) {
        if (auto prepared = hooks_.before(*batch); !prepared) return prepared;
      }
      paused_until_ = Steady::now() + rate_.charge(batch->bytes.size() - batch->skipped_bytes);
      submit({std::move(batch), Steady::now()});
    }
    return {};
  }

  /// Or finishes the batch, if no puts are left.
  void submit(Attempt attempt) {
    if (attempt.batch->puts.empty()) return hooks_.after(*attempt.batch);
    const Ticket ticket = client_.submit(attempt.batch->puts);
    in_flight_.emplace(ticket, std::move(attempt));
  }

  Result<void> take_answers() {
    if (in_flight_.empty()) Wait(Wait::kSilent).pause(kPollTime);
    for (auto wait = kPollTime; !in_flight_.empty() && client_.wait_any(wait, answer_); wait = {}) {
      if (auto settled = settle(std::move(in_flight_.extract(answer_.ticket).mapped())); !settled)
        return settled;
    }
    return {};
  }

  /// How long a put that fails in this way is repeated.
  std::chrono::milliseconds patience_with(const OperationResult& result) const {
    if (job_.settings.overwrites && compat::is_quota_refusal(result.code, result.message))
      return kQuotaReportTime;
    return passes_with_time(result.code) ? job_.patience : std::chrono::milliseconds(0);
  }

  /// A delete has reached its goal if the key is gone, whoever has removed it.
  void count(const Operation& write, const OperationResult& result, bool is_repeat) {
    const bool is_delete = write.code == OpCode::remove;
    if (result.code == Errc::ok || (is_delete ? result.version == Position{} : is_repeat)) {
      ++(is_delete ? counts_.deleted : counts_.written);
      return;
    }
    ++counts_.kept;
    if (hooks_.kept) hooks_.kept(write.key);
  }

  /// Leaves in the batch only the puts that must be repeated.
  Result<void> settle(Attempt attempt) {
    std::vector<Operation>& puts = attempt.batch->puts;
    const bool is_repeat = attempt.may_be_written;
    std::size_t left = 0;
    for (std::size_t i = 0; i < puts.size(); ++i) {
      const OperationResult& result = answer_.results[i];
      if (is_answer(result.code) || result.code == Errc::condition_failed) {
        count(puts[i], result, is_repeat);
      } else if (Steady::now() - attempt.first_sent >= patience_with(result)) {
        return Error{result.code, "cannot write " + printable(puts[i].key) + ": " + result.message};
      } else {
        attempt.may_be_written = attempt.may_be_written || result.code == Errc::unknown_outcome;
        puts[left++] = puts[i];
      }
    }
    puts.resize(left);
    if (left == 0) {
      hooks_.after(*attempt.batch);
    } else {
      attempt.retry_at = Steady::now() + kRetryTime;
      failed_.push_back(std::move(attempt));
    }
    return {};
  }

  const RestoreJob& job_;
  Client client_;
  BatchSource& stream_;
  const WriteHooks& hooks_;
  RateLimit rate_;
  Steady::time_point paused_until_{};
  std::map<Ticket, Attempt> in_flight_;
  std::deque<Attempt> failed_;
  Completion answer_;
  WriteCounts counts_;
};

}  // namespace

Result<WriteCounts> write_records(const RestoreJob& job, BatchSource& stream, const WriteHooks& hooks) {
  return RecordWriter(job, stream, hooks).run();
}

}  // namespace dkv::cli
