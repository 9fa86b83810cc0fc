#include "gateway/cli/queue/job_worker.hpp"

#include <algorithm>
#include <array>
#include <climits>
#include <cstdlib>
#include <unistd.h>
#include <utility>

#include "gateway/cli/lock/descendants.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/client/leases/lease_state.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// Of one take. A frozen node delays a job by this and kQueuePatience.
constexpr std::chrono::milliseconds kTakeSlice{3'000};
/// A request that has failed or is overdue for this long means an outage. A failover takes less.
constexpr std::chrono::seconds kQuietOutageTime{3};
/// How often --until-empty counts the jobs that are held or delayed.
constexpr std::chrono::milliseconds kEmptyCheckInterval{1'000};
/// A younger take may be claiming a job, which would lose a try. So a stop does not withdraw it.
constexpr std::chrono::seconds kTakeClaimTime{1};
constexpr int kExtendsPerHold = 3;
constexpr std::chrono::milliseconds kLeastReceiptPatience{1'000};
constexpr std::chrono::milliseconds kFirstOutagePause{50};
constexpr std::chrono::milliseconds kLongestOutagePause{1'000};
/// `timeout`, for one, sends each signal twice.
constexpr std::chrono::milliseconds kSignalEchoTime{250};

bool is_queue_outage(const Error& error) { return exit_code_of(error.code) == kUnavailable; }

/// Names the holder of a job as HOST:PID.
std::string make_worker_header() {
  std::array<char, HOST_NAME_MAX + 1> host{};
  ::gethostname(host.data(), host.size() - 1);
  std::string name = host.data();
  std::ranges::replace_if(
      name, [](char c) { return c < ' ' || c > '~'; }, '?');
  return "X-Worker: " + name + ':' + std::to_string(::getpid()) + "\r\n";
}

std::string in_ms(std::chrono::milliseconds time) { return std::to_string(time.count()) + "ms"; }

}  // namespace

JobWorker::JobWorker(WorkSettings settings)
    : settings_(std::move(settings)), worker_header_(make_worker_header()) {}

Result<int> JobWorker::run(const GlobalOptions& options) {
  if (!can_find_descendants())
    return Error{Errc::io_error, "/proc is not mounted, so the command's processes could not be stopped"};
  int code = check_program(settings_.command.front());
  if (code != 0) return code;
  if (const auto connected = connect(options); !connected) return connected.error();
  while (code == 0 && !attend()) {
    DKV_TRY(const auto taken, next_job());
    if (!taken) break;
    DKV_TRY(code, run_job(*taken));
  }
  return stop_ == Stop::now ? signals_.exit_by(last_signal_) : code;
}

/// As for `lock`, a wrong address looks like an outage, unless the caller has set a limit.
Result<void> JobWorker::connect(const GlobalOptions& options) {
  DKV_TRY(const ClientOptions client, client_options(options));
  timeout_ = client.deadline;
  while (!attend(is_in_outage_ ? kLongestOutagePause : std::chrono::milliseconds())) {
    auto found = QueueNodes::find(client, settings_.queue);
    if (found) {
      nodes_.emplace(*std::move(found));
      break;
    }
    if (!is_queue_outage(found.error()) || options.timeout || settings_.longest_wait) return found.error();
    report_outage(found.error().message);
  }
  return {};
}

Result<std::optional<client::HttpReply>> JobWorker::next_job() {
  const auto never = std::chrono::nanoseconds::max() - timeout_;
  const auto ends_at = settings_.longest_wait ? client::boot_time() + *settings_.longest_wait : never;
  auto slice = settings_.ends_when_empty ? std::chrono::milliseconds() : kTakeSlice;
  while (true) {
    const auto left = std::chrono::duration_cast<std::chrono::milliseconds>(ends_at - client::boot_time());
    auto reply = take(std::clamp(left, {}, slice), ends_at + timeout_);
    if (reply && reply->status == 200) return std::optional(*std::move(reply));
    if (attend()) break;
    if (!reply) return reply.error();
    const bool has_waited = client::boot_time() >= ends_at;
    if (!settings_.ends_when_empty && !has_waited) continue;
    slice = kEmptyCheckInterval;
    if (is_queue_empty() || has_waited) break;
  }
  return std::optional<client::HttpReply>();
}

/// Warns if a pause keeps its jobs back. After an error, the next take waits for the outage or reports the
/// cause.
bool JobWorker::is_queue_empty() {
  auto counts = object_in(nodes_->attempt({"GET", nodes_->target("queues")}));
  if (!counts) return false;
  if ((*counts)["ready"] == 0 && (*counts)["held"] == 0 && (*counts)["delayed"] == 0) return true;
  const bool is_paused = (*counts)["paused"] == true;
  if (!std::exchange(was_paused_, is_paused) && is_paused)
    warn("the queue is paused; to resume it: distrikv queue resume " + quoted_for_shell(settings_.queue));
  return false;
}

JobWorker::Reply JobWorker::take(std::chrono::milliseconds wait, std::chrono::nanoseconds give_up_at) {
  const std::string query = "?wait=" + in_ms(wait) + "&hold=" + in_ms(settings_.hold) +
                            "&tries=" + std::to_string(settings_.take_tries);
  return persist(
      {.method = "POST",
       .target = nodes_->target("take") + query,
       .headers = worker_header_,
       .wait = wait,
       .is_cancelled = [&] { return attend() && client::boot_time() > sent_at_ + kTakeClaimTime; }},
      [&] { return attend() || client::boot_time() >= give_up_at; });
}

Result<int> JobWorker::run_job(const client::HttpReply& taken) {
  const auto header = [&](const char* name) { return std::string(taken.header(name)); };
  Job job{header("X-Job-Id"), header("X-Receipt"), std::atoll(header("X-Try").c_str()), sent_at_};
  // A take that has waited does not tell when its hold began.
  if (const auto extended = extend(job, [&] { return attend(); }); !extended) return extended.error();
  if (job.hold != Hold::held) return 0;
  if (client::boot_time() >= end_of_grace()) return carry_out(job, {JobStep::snooze});
  const JobCommand command{settings_.command,
                           {{"DISTRIKV_JOB_QUEUE", settings_.queue},
                            {"DISTRIKV_JOB_ID", job.id},
                            {"DISTRIKV_JOB_TRY", header("X-Try")},
                            {"DISTRIKV_JOB_CONTENT_TYPE", header("Content-Type")},
                            {"DISTRIKV_JOB_RECEIPT", job.receipt},
                            {"DISTRIKV_JOB_STOP_FILE", stop_file_.path()}},
                           stop_file_.path(),
                           settings_.time_limit,
                           signals_.original_mask()};
  if (const auto started = process_.start(command, taken.body); !started) {
    std::ignore = carry_out(job, {JobStep::snooze});
    return started.error();
  }
  const auto supervised = supervise(job);
  auto code = carry_out(job, judge_job(settings_, process_.outcome(), job.try_number, attend()));
  return supervised ? code : supervised.error();
}

/// Returns when the command has ended. It is ended if the job is lost, or a node refuses the worker.
Result<void> JobWorker::supervise(Job& job) {
  const auto has_ended = [&] {
    attend();
    return !process_.is_running();
  };
  Result<void> extended;
  while (!has_ended()) {
    if (!extended || job.hold == Hold::lost) process_.end();
    const bool extends = extended && job.hold == Hold::held;
    attend(extends ? job.held_from + settings_.hold / kExtendsPerHold - client::boot_time() : settings_.hold);
    if (extends && !has_ended()) extended = extend(job, has_ended);
  }
  return extended;
}

/// Does nothing before that is due.
Result<void> JobWorker::extend(Job& job, const std::function<bool()>& gives_up) {
  if (!needs_extension(job)) return {};
  const Reply reply = persist(extension_of(job), gives_up);
  if (reply) {
    job.held_from = sent_at_;
  } else if (reply.error().code == Errc::condition_failed) {
    note_ended_receipt(job);
  } else if (!is_queue_outage(reply.error())) {
    return reply.error();
  }
  return {};
}

bool JobWorker::needs_extension(const Job& job) const {
  return job.hold == Hold::held && client::boot_time() >= job.held_from + settings_.hold / kExtendsPerHold;
}

QueueRequest JobWorker::extension_of(const Job& job) const {
  return receipt_request(job, "POST", "?hold=" + in_ms(settings_.hold));
}

QueueRequest JobWorker::settlement_of(const Job& job, const JobVerdict& verdict) const {
  if (verdict.step == JobStep::finish) return receipt_request(job, "DELETE", "");
  if (verdict.step == JobStep::give_back) {
    QueueRequest request = receipt_request(job, "POST", "?delay=" + in_ms(verdict.delay));
    // A node keeps only the first line, which is short.
    const std::string line = verdict.error.substr(0, verdict.error.find('\n'));
    request.headers += "X-Job-Error: " + client::percent_encoded(line) + "\r\n";
    return request;
  }
  if (verdict.step == JobStep::snooze) return receipt_request(job, "POST", "?snooze=" + in_ms(verdict.delay));
  QueueRequest request = receipt_request(job, "POST", "?dead=true");
  request.body = verdict.error;
  return request;
}

/// It leaves a silent node soon enough to try another within the hold.
QueueRequest JobWorker::receipt_request(const Job& job, const char* method, const std::string& query) const {
  return {.method = method,
          .target = "/v1/receipts/" + job.receipt + query,
          .headers = worker_header_,
          .patience = std::clamp(settings_.hold / kExtendsPerHold, kLeastReceiptPatience, kQueuePatience)};
}

/// Nobody can take a job during its hold. So if the receipt ends by then, the command has used it.
void JobWorker::note_ended_receipt(Job& job) const {
  job.hold = client::boot_time() < job.held_from + settings_.hold ? Hold::ended_by_command : Hold::lost;
  if (job.hold == Hold::lost) warn("job " + job.id + " was lost: its hold was not extended in time");
}

Result<int> JobWorker::carry_out(Job& job, const JobVerdict& verdict) {
  if (const auto settled = settle(job, verdict); !settled) return settled.error();
  if (!verdict.failure.empty()) {
    std::string text = "job " + job.id + " failed on try " + std::to_string(job.try_number) + " of " +
                       std::to_string(std::max(settings_.tries, job.try_number)) + " with " + verdict.failure;
    if (job.hold == Hold::held && verdict.step == JobStep::set_aside) text += "; it was set aside";
    if (job.hold == Hold::held && verdict.step == JobStep::snooze)
      text += "; after a stop, that costs no try";
    if (job.hold == Hold::held && verdict.step == JobStep::give_back && job.try_number < settings_.tries)
      text += "; next try in " + format_duration(verdict.delay);
    warn(verdict.exit_code == 0 ? text : text + "; stopping, because " + verdict.exit_reason);
  } else if (verdict.exit_code != 0) {
    warn(std::string("stopping, because ") + verdict.exit_reason);
  } else if (verdict.step == JobStep::snooze && job.hold == Hold::held &&
             client::boot_time() >= end_of_grace()) {
    warn("job " + job.id + " was interrupted and given back; that costs no try");
  }
  return verdict.exit_code;
}

Result<void> JobWorker::settle(Job& job, const JobVerdict& verdict) {
  if (job.hold != Hold::held) return {};
  const auto began_at = client::boot_time();
  const auto gives_up = [&] {
    return attend() && client::boot_time() >= std::max(began_at, stopping_since_) + timeout_;
  };
  // If the extension fails, the resend finds out why.
  const Reply reply = persist(settlement_of(job, verdict), gives_up, [&] {
    const auto now = client::boot_time();
    QueueRequest extension = extension_of(job);
    extension.is_cancelled = gives_up;
    if (needs_extension(job) && nodes_->attempt(extension)) job.held_from = now;
  });
  if (reply) return {};
  if (reply.error().code != Errc::condition_failed)
    return Error{reply.error().code, "job " + job.id + " may run again: " + reply.error().message};
  note_ended_receipt(job);
  return {};
}

JobWorker::Reply JobWorker::persist(QueueRequest request, const std::function<bool()>& gives_up,
                                    const std::function<void()>& before_resend) {
  auto report_at = client::boot_time() + request.wait + kQuietOutageTime;
  std::string cause = "a node does not answer";
  request.is_cancelled = [&, is_cancelled = request.is_cancelled ? request.is_cancelled : gives_up] {
    if (client::boot_time() >= report_at) report_outage(cause);
    return is_cancelled();
  };
  for (auto pause = kFirstOutagePause;; pause = std::min(2 * pause, kLongestOutagePause)) {
    sent_at_ = client::boot_time();
    Reply reply = nodes_->attempt(request);
    if (reply || reply.error().code == Errc::condition_failed) report_outage_end();
    if (reply || !is_queue_outage(reply.error()) || gives_up()) return reply;
    cause = reply.error().message;
    report_at = std::min(report_at, client::boot_time() + kQuietOutageTime);
    if (client::boot_time() >= report_at) report_outage(cause);
    attend(pause);
    if (gives_up()) return reply;
    before_resend();
  }
}

void JobWorker::report_outage(const std::string& cause) {
  if (!std::exchange(is_in_outage_, true)) warn("waiting for the cluster: " + cause);
}

void JobWorker::report_outage_end() {
  if (std::exchange(is_in_outage_, false)) print_escaped("distrikv: the cluster answers again", stderr);
}

std::chrono::nanoseconds JobWorker::end_of_grace() const {
  if (stop_ == Stop::now) return stopping_since_;
  return stop_ == Stop::after_job && settings_.grace_period ? stopping_since_ + *settings_.grace_period
                                                            : std::chrono::nanoseconds::max();
}

bool JobWorker::attend(std::chrono::nanoseconds time) {
  if (const auto left = end_of_grace() - client::boot_time(); left.count() > 0) time = std::min(time, left);
  const int signal = signals_.wait(time).si_signo;
  const bool is_running = process_.is_running();
  if (signal == SIGUSR1 || signal == SIGUSR2) {
    process_.forward(signal);
  } else if (signal != 0 && stop_ == Stop::no) {
    stop_ = Stop::after_job;
    stopping_since_ = client::boot_time();
    stop_file_.create();
    if (is_running) warn("stopping after this job; a second signal ends its command");
  } else if (signal != 0 && client::boot_time() > stopping_since_ + kSignalEchoTime) {
    stop_ = Stop::now;
    last_signal_ = signal;
  }
  if (client::boot_time() >= end_of_grace()) process_.end();
  return stop_ != Stop::no;
}

}  // namespace dkv::cli
