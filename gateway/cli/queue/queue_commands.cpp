// `distrikv queue add`, `show`, `revive` and `work`. They use the HTTP API of the nodes.
#include <random>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/durations.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/queue/job_worker.hpp"
#include "gateway/common/queue/job_names.hpp"
#include "gateway/text/escaping.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/content_type.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kQueueGroup{"queue", "Add jobs to a queue, or run a command for each"};
constexpr const char* kQueueExitCodes =
    "0 success, 2 usage error, access denied or nodes before 0.8.0, 3 cluster unavailable";

constexpr DurationRange kJobHoldRange{jobs::kMinJobHold, jobs::kMaxJobHold, "from 100ms to 24h"};
/// An add is safe to resend, so it leaves a node that waits for a frozen primary within the default timeout.
constexpr std::chrono::milliseconds kAddPatience{2'000};
/// A large job also gets the time that it needs on a link of 16 kB/s.
constexpr std::size_t kLeastJobBytesPerMs = 16;

void declare_queue(Usage& usage, std::string& queue) {
  const auto parse = [](const std::string& name) -> Result<std::string> {
    DKV_TRY(const auto checked, jobs::Queue::named(name));
    return checked.name();
  };
  usage.parsed("QUEUE", "", queue, parse, "The queue's name, such as shop/mail").required();
}

Result<QueueNodes> find_queue_nodes(const GlobalOptions& options, const std::string& queue) {
  DKV_TRY(const ClientOptions client, client_options(options));
  return QueueNodes::find(client, queue);
}

/// Repeats a request for as long as its response has a cursor.
Result<void> for_each_queue_page(QueueNodes& nodes, QueueRequest request,
                                 const std::function<Result<void>(Json&)>& visit) {
  const std::string next =
      request.target + (request.target.find('?') != std::string::npos ? "&cursor=" : "?cursor=");
  while (true) {
    DKV_TRY(Json page, object_in(nodes.send(request)));
    if (auto visited = visit(page); !visited || !page["cursor"].is_string()) return visited;
    request.target = next + client::percent_encoded(page["cursor"].get<std::string>());
  }
}

class QueueAddCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "add",
            .summary = "Add a job and print its id",
            .details =
                "It retries through a failover within --timeout, and adds the job only once. To repeat the "
                "whole command safely, give it --once.",
            .examples =
                "distrikv queue add shop/mail 'order 17'\n"
                "distrikv queue add shop/mail - --content-type application/json <mail.json\n"
                "distrikv queue add shop/mail 'reminder 17' --delay 1h --once reminder-17\n",
            .exit_codes =
                "0 success, 2 usage error, access denied or nodes before 0.8.0, 3 cluster unavailable, disk "
                "or quota full, or outcome unknown"};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    usage.argument("JOB", job_, "Up to 1 MiB; - reads the job from stdin");
    usage.duration("--delay", delay_, kWaitRange, "Start the job no sooner than this (default: at once)");
    usage.option("--content-type", "TYPE", content_type_, "Media type of the job, such as application/json");
    settings_.declare_once(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    DKV_TRY(const std::string headers, make_headers());
    if (job_ == "-") {
      DKV_TRY(job_, read_stdin(jobs::kMaxJobBytes));
    }
    if (job_.size() > jobs::kMaxJobBytes)
      return Error{Errc::too_large, "a job may have at most 1 MiB; store the data under a key, and add that"};
    DKV_TRY(auto nodes, find_queue_nodes(options, queue_));
    const std::string target = nodes.target("queues") + "?delay=" + std::to_string(delay_.count()) + "ms";
    const auto patience = kAddPatience + std::chrono::milliseconds(job_.size() / kLeastJobBytesPerMs);
    DKV_TRY(const auto reply, nodes.send({"POST", target, headers, job_, patience}));
    const std::string id(reply.header("X-Job-Id"));
    return print_answer(options.json, {{"id", id}}, id);
  }

  Result<std::string> make_headers() const {
    std::string key = settings_.once();
    if (escape_controls(key) != key)
      return Error{Errc::bad_request, "--once must not have control characters"};
    if (!content_type_.empty() && !is_content_type(content_type_))
      return Error{Errc::bad_request, "--content-type must be a type/subtype, such as application/json"};
    if (key.empty()) {
      std::random_device random;
      for (int part = 0; part < 4; ++part) key += '-' + std::to_string(random());
    }
    return "Idempotency-Key: \"" + key + "\"\r\n" +
           (content_type_.empty() ? "" : "Content-Type: " + content_type_ + "\r\n");
  }

  std::string queue_;
  std::string job_;
  std::string content_type_;
  std::chrono::milliseconds delay_{};
  CallSettings settings_;
};

class QueueShowCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "show",
            .summary = "Count the jobs of a queue, or list those that were set aside",
            .details =
                "A job is ready if it is due, held while a worker has it, and dead once it has used its "
                "tries. OLDEST is the age of the oldest job that is ready or held.",
            .examples =
                "distrikv queue show shop/mail\n"
                "distrikv queue show shop/mail --dead\n",
            .exit_codes = kQueueExitCodes};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    usage.flag("--dead", lists_dead_, "Print the id and the value of each job that was set aside");
  }

  Result<int> run(const GlobalOptions& options) override {
    DKV_TRY(auto nodes, find_queue_nodes(options, queue_));
    if (lists_dead_) {
      const auto listed = for_each_queue_page(nodes, {"GET", nodes.target("dead")},
                                              [&](Json& page) { return print_jobs(page, options.json); });
      return listed ? Result<int>(kOk) : listed.error();
    }
    DKV_TRY(Json counts, object_in(nodes.send({"GET", nodes.target("queues")})));
    options.json ? print(counts) : print_counts(counts);
    return kOk;
  }

  static Result<void> print_jobs(Json& page, bool json) {
    for (Json& job : page["items"]) {
      std::string line = json ? escape_json_controls(job.dump()) : printable(job.value("id", "")) + '\t';
      DKV_TRY(const auto value, take_bytes(job, "value"));
      if (!json) line += printable(value.value_or(""));
      if (auto written = write_stdout(line + '\n'); !written) return written;
    }
    return {};
  }

  static void print_counts(Json& counts) {
    std::vector<Cell> row;
    for (const char* state : {"ready", "held", "delayed", "dead"}) row.push_back({counts[state].dump()});
    if (const Json& age = counts["oldest_age_ms"]; age.is_number())
      row.push_back({format_duration(std::chrono::milliseconds(age.get<std::int64_t>()))});
    Table table({"READY", "HELD", "DELAYED", "DEAD", "OLDEST"});
    table.add(std::move(row));
    table.print();
    if (counts["capped"] == true) warn("counting stopped at its limit, so the queue may have more jobs");
  }

  std::string queue_;
  bool lists_dead_ = false;
};

class QueueReviveCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "revive",
            .summary = "Put the jobs that were set aside back into their queue",
            .details = "Each keeps its id, and has all its tries again.",
            .examples =
                "distrikv queue revive shop/mail\n"
                "distrikv queue revive shop/mail 5f0c1e7a9b3d4c2e8a6f1b07\n",
            .exit_codes =
                "0 success, 1 no such job was set aside, 2 usage error, access denied or nodes before 0.8.0, "
                "3 cluster unavailable or outcome unknown"};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    usage.argument("ID", id_, "Only this job (default: all)").optional().not_empty();
  }

  Result<int> run(const GlobalOptions& options) override {
    DKV_TRY(auto nodes, find_queue_nodes(options, queue_));
    const std::string target =
        nodes.target("dead") + (id_.empty() ? "" : "?id=" + client::percent_encoded(id_));
    std::uint64_t revived = 0;
    const auto done = for_each_queue_page(nodes, {.method = "POST", .target = target}, [&](Json& page) {
      revived += page.value("revived", std::uint64_t{0});
      return Result<void>();
    });
    if (!done) return done.error();
    return print_answer(options.json, {{"revived", revived}},
                        "revived " + std::to_string(revived) + (revived == 1 ? " job" : " jobs"));
  }

  std::string queue_;
  std::string id_;
};

class QueueWorkCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "work",
            .summary = "Run a command for each job of a queue",
            .details =
                "Runs COMMAND for one job at a time, with the job on stdin. Exit code 0 finishes the job. "
                "Any other gives it back for a later try. The command is ended if another worker has taken "
                "its job.\n\nIts environment has DISTRIKV_JOB_ID, DISTRIKV_JOB_TRY, DISTRIKV_JOB_QUEUE, "
                "DISTRIKV_JOB_CONTENT_TYPE and DISTRIKV_JOB_RECEIPT.\n\nSIGINT or SIGTERM stops the worker "
                "after the current job. A second signal ends the command, and gives the job back.",
            .examples =
                "distrikv queue work shop/mail -- ./send-mail.sh\n"
                "distrikv queue work shop/mail --tries 10 --until-empty -- sendmail -t\n",
            .exit_codes =
                "0 stopped or done, 2 usage error, access denied or nodes before 0.8.0, 3 cluster "
                "unavailable or stdout closed, 126 the command cannot be executed, 127 it does not exist"};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, settings_.queue);
    usage.trailing("COMMAND", misplaced_, "The command and its arguments");
    usage.duration("--hold", settings_.hold, kJobHoldRange,
                   "How long a job stays with a worker that has crashed: 100ms to 24h (default: 30s)");
    usage.option("--tries", "N", settings_.tries, "Set a job aside after this many tries (default: 5)")
        .range(1, jobs::kMaxJobTries);
    usage.duration("--pause", settings_.first_pause, kWaitRange,
                   "Time before a failed job's second try; it then doubles, up to 10m (default: 1s)");
    usage.flag("--until-empty", settings_.ends_when_empty, "Exit when no job is ready, held or delayed");
    usage.duration("--wait", settings_.longest_wait, kWaitRange,
                   "Exit when no job comes for this long; 0 runs only what is due (default: no limit)");
  }

  std::vector<std::string>* trailing_words() override { return &settings_.command; }

  Result<int> run(const GlobalOptions& options) override {
    if (settings_.command.empty() || !misplaced_.empty())
      return Error{Errc::bad_request,
                   "put the command after --, as in: distrikv queue work QUEUE -- COMMAND"};
    return JobWorker(settings_).run(options);
  }

  WorkSettings settings_;
  std::vector<std::string> misplaced_;  // words between QUEUE and --
};

}  // namespace

void add_queue_commands(Commands& commands) {
  add<QueueAddCommand, QueueShowCommand, QueueReviveCommand, QueueWorkCommand>(commands);
}

}  // namespace dkv::cli
