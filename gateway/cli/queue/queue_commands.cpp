// The commands of `distrikv queue`. They use the HTTP API of the nodes.
#include <algorithm>
#include <random>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/durations.hpp"
#include "gateway/cli/queue/job_worker.hpp"
#include "gateway/cli/queue/queue_view.hpp"
#include "gateway/common/queue/job_names.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/content_type.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kQueueGroup{"queue", "Add, run, inspect and manage the jobs of queues"};
constexpr const char* kQueueExitCodes = "0 success, 2 usage error or access denied, 3 cluster unavailable";
constexpr const char* kDeadJobExitCodes =
    "0 success, 1 no such job was set aside, 2 usage error or access denied, 3 cluster unavailable or "
    "outcome unknown";

constexpr DurationRange kJobHoldRange{jobs::kMinJobHold, jobs::kMaxJobHold, "from 100ms to 24h"};
constexpr DurationRange kJobDelayRange{kWaitRange.min, jobs::kMaxJobDelay,
                                       "from 0 to 50 years (a timestamp is not a duration)", true};
constexpr DurationRange kJobTimeLimitRange{kWaitRange.min, kWaitRange.max, "from 1ms to 100 years"};
/// With more, one bad job would hold --until-empty for hours.
constexpr std::int64_t kTriesUntilEmpty = 5;
constexpr std::int64_t kMostJobsShown = 500;
/// For the commands that search: for queues, or for a job.
constexpr std::chrono::seconds kQueueSearchTimeout{30};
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

Result<ClientOptions> options_for_search(const GlobalOptions& options) {
  DKV_TRY(ClientOptions client, client_options(options));
  if (!options.timeout) client.deadline = kQueueSearchTimeout;
  return client;
}

std::string with_queue_parameter(const std::string& target, const std::string& parameter) {
  return target + (target.find('?') != std::string::npos ? '&' : '?') + parameter;
}

/// Repeats a request for as long as its response has a cursor. A change begins with the lowest one, or it
/// would be answered only at its end.
Result<void> for_each_queue_page(QueueNodes& nodes, QueueRequest request,
                                 const std::function<Result<void>(Json&)>& visit) {
  const std::string next = with_queue_parameter(request.target, "cursor=");
  if (std::string_view(request.method) != "GET") request.target = next + "00";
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
                "0 success, 2 usage error or access denied, 3 cluster unavailable, disk or quota full, or "
                "outcome unknown"};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    usage.argument("JOB", job_, "Up to 1 MiB; - reads the job from stdin");
    usage.duration("--delay", delay_, kJobDelayRange, "Start the job no sooner than this (default: at once)");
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

class QueueListCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "list",
            .summary = "List the queues with their counts",
            .details =
                "It shows the queues that your grants cover, and a monitor all. OLDEST is the age of the "
                "oldest job that is ready or held. The default of --timeout is 30s.",
            .examples =
                "distrikv queue list\n"
                "distrikv queue list shop/\n",
            .exit_codes =
                "0 success, 1 the list is incomplete, 2 usage error or access denied, 3 cluster unavailable"};
  }

  void declare(Usage& usage) override {
    usage.argument("FOLDER", folder_, "Only the queues in this folder and below it, such as shop/")
        .optional();
  }

  Result<int> run(const GlobalOptions& options) override {
    const bool may_be_queue = jobs::Queue::named(folder_).has_value();
    if (folder_.ends_with('/')) folder_.pop_back();
    DKV_TRY(const ClientOptions client, options_for_search(options));
    DKV_TRY(auto nodes, QueueNodes::find(client, folder_));
    const std::string target = nodes.target("queues") + (folder_.empty() ? "" : "/");
    DKV_TRY(const Json list,
            object_in(nodes.send({.method = "GET", .target = target, .patience = client.deadline})));
    options.json ? print(list) : print_queue_counts(list.value("queues", Json::array()), true);
    if (list.contains("incomplete")) {
      warn("the list is incomplete: " + list.value("incomplete", ""));
      return kProblems;
    }
    if (list.value("queues", Json::array()).empty())
      warn("no queue " + (folder_.empty() ? "" : "in the folder " + folder_ + "/ ") +
           "has jobs, as far as your grants reach" +
           (may_be_queue ? "; if that is a queue, run: distrikv queue show " + quoted_for_shell(folder_)
                         : ""));
    return kOk;
  }

  std::string folder_;
};

class QueueShowCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "show",
            .summary = "Count the jobs of a queue, and show them without taking them",
            .details =
                "A job is ready if it is due, held while a worker has it, and dead once it was set aside. "
                "OLDEST is the age of the oldest job that is ready or held. The first jobs of each state "
                "follow the counts, except with --json.",
            .examples =
                "distrikv queue show shop/mail\n"
                "distrikv queue show shop/mail --errors\n"
                "distrikv queue show shop/mail --held --json\n",
            .exit_codes = kQueueExitCodes};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    const auto state_flag = [&](const char* name, const char* help) {
      return usage.flag(
          name, [this, name] { state_ = std::string(name).substr(2); }, help);
    };
    Option::exclusive(
        {usage.option("--limit", "N", limit_, "Show this many jobs of each state (default: 10)")
             .range(0, kMostJobsShown),
         state_flag("--ready", "Print only the id and the value of each ready job"),
         state_flag("--held", "The same for the held jobs"),
         state_flag("--delayed", "The same for the delayed jobs"),
         state_flag("--dead", "The same for the dead jobs"),
         usage.flag("--errors", with_errors_, "As --dead, with the whole error below each job")});
  }

  Result<int> run(const GlobalOptions& options) override {
    DKV_TRY(auto nodes, find_queue_nodes(options, queue_));
    if (with_errors_) state_ = "dead";
    if (!state_.empty()) {
      const auto listed = for_each_queue_page(nodes, {"GET", jobs_target(nodes, state_)}, [&](Json& page) {
        return print_job_lines(page["items"], options.json, with_errors_);
      });
      return listed ? Result<int>(kOk) : listed.error();
    }
    DKV_TRY(Json counts, object_in(nodes.send({"GET", nodes.target("queues")})));
    if (options.json) return print_answer(true, counts, "");
    print_queue_counts(Json::array({counts}), false);
    if (counts["paused"] == true)
      print_escaped("\nThe queue is paused. To resume it: distrikv queue resume " + quoted_for_shell(queue_));
    for (const char* state : kJobStates) {
      if (limit_ == 0 || counts[state] == 0) continue;
      if (const auto shown = show_first_jobs(nodes, state); !shown) return shown.error();
    }
    return kOk;
  }

  static std::string jobs_target(const QueueNodes& nodes, const std::string& state) {
    return state == "dead" ? nodes.target("dead") : nodes.target("jobs") + "?state=" + state;
  }

  /// It asks for one more than it shows, to learn whether there are more.
  Result<void> show_first_jobs(QueueNodes& nodes, const std::string& state) const {
    const std::string target =
        with_queue_parameter(jobs_target(nodes, state), "limit=" + std::to_string(limit_ + 1) +
                                                            "&preview=" + std::to_string(kJobPreviewBytes));
    Json first = Json::array();
    bool has_more = false;
    auto listed = for_each_queue_page(nodes, {"GET", target}, [&](Json& page) {
      for (Json& job : page["items"]) {
        has_more = std::ssize(first) == limit_;
        if (!has_more) first.push_back(std::move(job));
      }
      if (has_more) page.erase("cursor");
      return Result<void>();
    });
    if (!listed || first.empty()) return listed;
    print_escaped("\nJobs that are " + state + ':');
    listed = print_job_table(state, first);
    if (has_more) print_escaped("There are more: raise --limit, or list all with --" + state + '.');
    return listed;
  }

  std::string queue_;
  std::string state_;  // empty: the counts, and the first jobs of each
  std::int64_t limit_ = 10;
  bool with_errors_ = false;
};

/// What the commands on one job share.
class OneJobCommand : public Command {
 protected:
  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    const auto parse = [](const std::string& id) -> Result<std::string> {
      if (jobs::is_job_id(id)) return id;
      return Error{Errc::bad_request, "a job's id has 24 lowercase hex digits"};
    };
    usage.parsed("ID", "", id_, parse, "The job's id").required();
  }

  Result<client::HttpReply> send(const GlobalOptions& options, const char* method,
                                 const std::string& more_parameters = "") const {
    DKV_TRY(const ClientOptions client, options_for_search(options));
    DKV_TRY(auto nodes, QueueNodes::find(client, queue_));
    const std::string target = nodes.target("jobs") + "?id=" + id_ + more_parameters;
    return nodes.send({.method = method, .target = target, .patience = client.deadline});
  }

  Result<int> change(const GlobalOptions& options, const char* method, const std::string& verb) const {
    if (const auto done = send(options, method); !done) return done.error();
    return print_answer(options.json, {{verb, true}}, verb + ' ' + id_);
  }

 private:
  std::string queue_;
  std::string id_;
};

class QueueFindCommand final : public OneJobCommand {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "find",
            .summary = "Show a job's state, tries and last error",
            .details = "It searches the queue for the id. The default of --timeout is 30s.",
            .examples = "distrikv queue find shop/mail 5f0c1e7a9b3d4c2e8a6f1b07\n",
            .exit_codes = "0 success, 1 no such job, 2 usage error or access denied, 3 cluster unavailable"};
  }

  Result<int> run(const GlobalOptions& options) override {
    const std::string preview = options.json ? "" : "&preview=" + std::to_string(kJobPreviewBytes);
    DKV_TRY(const Json job, object_in(send(options, "GET", preview)));
    if (options.json) return print_answer(true, job, "");
    const auto printed = print_found_job(job);
    return printed ? Result<int>(kOk) : printed.error();
  }
};

class QueueCancelCommand final : public OneJobCommand {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "cancel",
            .summary = "Delete a job that no worker holds",
            .details = "The job may be ready, delayed or dead. The default of --timeout is 30s.",
            .examples = "distrikv queue cancel shop/mail 5f0c1e7a9b3d4c2e8a6f1b07\n",
            .exit_codes =
                "0 success, 1 no such job, or it is held, 2 usage error or access denied, 3 cluster "
                "unavailable or outcome unknown"};
  }

  Result<int> run(const GlobalOptions& options) override { return change(options, "DELETE", "cancelled"); }
};

class QueueStartCommand final : public OneJobCommand {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "start",
            .summary = "Make a delayed job ready now",
            .details =
                "It keeps its id and its tries, and follows the jobs that are ready. A job that is ready "
                "stays as it is. The default of --timeout is 30s.",
            .examples = "distrikv queue start shop/mail 5f0c1e7a9b3d4c2e8a6f1b07\n",
            .exit_codes =
                "0 success, 1 no such job, or it is held or dead, 2 usage error or access denied, 3 cluster "
                "unavailable, disk full or outcome unknown"};
  }

  Result<int> run(const GlobalOptions& options) override { return change(options, "POST", "started"); }
};

template <bool kPauses>
class QueuePauseCommand final : public Command {
  Help help() const override {
    return {
        .group = &kQueueGroup,
        .name = kPauses ? "pause" : "resume",
        .summary = kPauses ? "Stop giving a queue's jobs to workers" : "End the pause of a queue",
        .details = "While a queue is paused, jobs can be added, and workers finish those that they hold.",
        .examples = kPauses ? "distrikv queue pause shop/mail\n" : "distrikv queue resume shop/mail\n",
        .exit_codes = "0 success, 2 usage error or access denied, 3 cluster unavailable or outcome unknown"};
  }

  void declare(Usage& usage) override { declare_queue(usage, queue_); }

  Result<int> run(const GlobalOptions& options) override {
    DKV_TRY(auto nodes, find_queue_nodes(options, queue_));
    if (const auto done = nodes.send({kPauses ? "PUT" : "DELETE", nodes.target("paused")}); !done)
      return done.error();
    // Any name is a queue, so this is the only sign of a mistyped one.
    auto counts = object_in(nodes.attempt({"GET", nodes.target("queues")}));
    const auto has_none = [&](const char* state) { return (*counts)[state] == 0; };
    if (counts && std::ranges::all_of(kJobStates, has_none))
      warn("the queue " + queue_ + " has no jobs; check its name with: distrikv queue list");
    return print_answer(options.json, {{"paused", kPauses}}, (kPauses ? "paused " : "resumed ") + queue_);
  }

  std::string queue_;
};

/// Revives or drops the dead job with this id, or all if it is empty.
Result<int> change_dead_jobs(const GlobalOptions& options, const std::string& queue, const std::string& id,
                             bool revives) {
  DKV_TRY(auto nodes, find_queue_nodes(options, queue));
  const std::string target = nodes.target("dead") + (id.empty() ? "" : "?id=" + client::percent_encoded(id));
  std::uint64_t count = 0;
  const auto done = for_each_queue_page(nodes, {revives ? "POST" : "DELETE", target}, [&](Json& page) {
    count += page.value(revives ? "revived" : "deleted", std::uint64_t{0});
    return Result<void>();
  });
  if (!done) return done.error();
  const std::string verb = revives ? "revived" : "dropped";
  return print_answer(options.json, {{verb, count}},
                      verb + ' ' + std::to_string(count) + (count == 1 ? " job" : " jobs"));
}

class QueueReviveCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "revive",
            .summary = "Put the jobs that were set aside back into their queue",
            .details = "Each keeps its id, and has all its tries again.",
            .examples =
                "distrikv queue revive shop/mail\n"
                "distrikv queue revive shop/mail 5f0c1e7a9b3d4c2e8a6f1b07\n",
            .exit_codes = kDeadJobExitCodes};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    usage.argument("ID", id_, "Only this job (default: all)").optional().not_empty();
  }

  Result<int> run(const GlobalOptions& options) override {
    return change_dead_jobs(options, queue_, id_, true);
  }

  std::string queue_;
  std::string id_;
};

class QueueDropCommand final : public Command {
  Help help() const override {
    return {
        .group = &kQueueGroup,
        .name = "drop",
        .summary = "Delete a job that was set aside, or all such jobs",
        .details = "Jobs that are ready, held or delayed stay; distrikv queue cancel deletes one that waits.",
        .examples =
            "distrikv queue drop shop/mail 5f0c1e7a9b3d4c2e8a6f1b07\n"
            "distrikv queue drop shop/mail --all\n",
        .exit_codes = kDeadJobExitCodes};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, queue_);
    usage.argument("ID", id_, "The dead job").optional().not_empty();
    usage.flag("--all", drops_all_, "Delete all dead jobs of the queue");
  }

  Result<int> run(const GlobalOptions& options) override {
    if (id_.empty() != drops_all_)
      return Error{Errc::bad_request, "give either the id of a dead job, or --all"};
    return change_dead_jobs(options, queue_, id_, false);
  }

  std::string queue_;
  std::string id_;
  bool drops_all_ = false;
};

class QueueWorkCommand final : public Command {
  Help help() const override {
    return {.group = &kQueueGroup,
            .name = "work",
            .summary = "Run a command for each job of a queue",
            .details =
                "Runs COMMAND for one job at a time, with the job on stdin. Exit code 0 finishes the job. "
                "Any other gives it back for a later try, or after the last try sets it aside with the end "
                "of its stderr. The command is ended if another worker has taken its job.\n\nIts environment "
                "has DISTRIKV_JOB_ID, DISTRIKV_JOB_TRY, DISTRIKV_JOB_QUEUE, DISTRIKV_JOB_CONTENT_TYPE, "
                "DISTRIKV_JOB_RECEIPT and DISTRIKV_JOB_STOP_FILE.\n\nSIGINT or SIGTERM stops the worker "
                "after the current job, and creates that file. A second signal ends the command, and gives "
                "the job back. A stop costs no try.",
            .examples =
                "distrikv queue work shop/mail -- ./send-mail.sh\n"
                "distrikv queue work shop/mail --tries 10 --until-empty -- sendmail -t\n",
            .exit_codes =
                "0 stopped or done, 2 usage error or access denied, 3 cluster unavailable, stdout closed or "
                "command stuck, 126 the command cannot be executed, 127 it does not exist"};
  }

  void declare(Usage& usage) override {
    declare_queue(usage, settings_.queue);
    usage.trailing("COMMAND", misplaced_, "The command and its arguments");
    usage.duration("--hold", settings_.hold, kJobHoldRange,
                   "How long a job stays with a worker that has crashed: 100ms to 24h (default: 30s)");
    usage
        .option("--tries", "N", tries_,
                "Set a job aside after this many tries (default: 25; 5 with --until-empty)")
        .range(1, jobs::kMaxJobTries);
    usage.duration("--pause", settings_.first_pause, kJobDelayRange,
                   "Time before a failed job's second try; it then doubles, up to 10m (default: 1s)");
    usage.duration("--time-limit", settings_.time_limit, kJobTimeLimitRange,
                   "End a command that runs for this long; its try has failed (default: no limit)");
    usage.duration("--grace-period", settings_.grace_period, kWaitRange,
                   "End the command this long after a stop, and give its job back (default: no limit)");
    usage
        .option("--permanent-exit", "CODE", settings_.permanent_exit,
                "This exit code sets the job aside at once")
        .range(1, UINT8_MAX);
    usage
        .option("--snooze-exit", "CODE", settings_.snooze_exit,
                "This exit code gives the job back for --pause, and costs no try")
        .range(1, UINT8_MAX);
    usage.flag("--until-empty", settings_.ends_when_empty, "Exit when no job is ready, held or delayed");
    usage.duration("--wait", settings_.longest_wait, kWaitRange,
                   "Exit when no job comes for this long; 0 runs only what is due (default: no limit)");
  }

  std::vector<std::string>* trailing_words() override { return &settings_.command; }

  Result<int> run(const GlobalOptions& options) override {
    if (settings_.command.empty() || !misplaced_.empty())
      return Error{Errc::bad_request,
                   "put the command after --, as in: distrikv queue work QUEUE -- COMMAND"};
    if (settings_.snooze_exit != 0 && settings_.snooze_exit == settings_.permanent_exit)
      return Error{Errc::bad_request, "--snooze-exit and --permanent-exit must differ"};
    // It still runs a job that has had more tries under other workers.
    if (settings_.ends_when_empty) settings_.tries = kTriesUntilEmpty;
    if (tries_ != 0) settings_.tries = settings_.take_tries = tries_;
    return JobWorker(settings_).run(options);
  }

  WorkSettings settings_;
  std::int64_t tries_ = 0;              // 0: not given
  std::vector<std::string> misplaced_;  // words between QUEUE and --
};

}  // namespace

void add_queue_commands(Commands& commands) {
  add<QueueAddCommand, QueueWorkCommand, QueueListCommand, QueueShowCommand, QueueFindCommand,
      QueueCancelCommand, QueueStartCommand, QueuePauseCommand<true>, QueuePauseCommand<false>,
      QueueReviveCommand, QueueDropCommand>(commands);
}

}  // namespace dkv::cli
