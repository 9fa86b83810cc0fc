// `distrikv history`. It holds no lock on the folder while it prints.
#include <algorithm>
#include <cstdio>
#include <set>
#include <unistd.h>
#include <utility>

#include "gateway/cli/allocator.hpp"
#include "gateway/cli/backup/history_format.hpp"
#include "gateway/cli/backup/history_summary.hpp"
#include "gateway/cli/backup/point_choice.hpp"
#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/restore/restore_job.hpp"
#include "gateway/cli/shell_command.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

namespace {

/// A restore that brings deleted keys back, and when to choose it.
struct RestoreAdvice {
  std::string text;
  std::string command;
};

/// Also takes "1h" for "1h ago", as other tools' --since does.
Result<RestoreTime> parse_history_time(const std::string& text) {
  auto age = parse_restore_time(text + " ago");
  return age ? age : parse_restore_time(text);
}

class HistoryCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "history",
        .summary = "List the changes of a key from a backup folder",
        .details =
            "Needs no cluster. Each change has two times in UTC: the restore points before and after it. To "
            "undo a change, give its first time to restore --at. Without --since, the list starts with the "
            "values at the oldest point.\n\nWhere the backup lacks a log, it prints a gap, and then the "
            "values after the gap. On a terminal, long values are shortened.",
        .examples =
            "distrikv history city --from /backups/shop\n"
            "distrikv history --prefix users/ --from /backups/shop --since '1h ago'\n"
            "distrikv history --prefix users/ --from /backups/shop --summary\n",
        .exit_codes =
            "0 success, 2 usage error or no such backup, 3 a file is damaged and the list is incomplete",
        .globals = Globals::json};
  }

  void declare(Usage& usage) override {
    key_option_ = usage.argument("KEY", key_, "The key, unless --prefix is given").optional();
    prefix_option_ = usage.option("--prefix", "PREFIX", key_, "List all keys with this prefix");
    usage.option("--from", "DIR", folder_, "The backup folder").not_empty().required();
    usage.parsed("--since", "TIME", since_, parse_history_time,
                 "Only changes after this time, which is local unless it has a zone");
    usage.parsed("--until", "TIME", until_, parse_history_time, "Only changes up to this time");
    usage.flag("--keys-only", format_.keys_only, "Omit values");
    usage.flag("--summary", wants_summary_,
               "Chart puts and deletes over time, name the points before the largest bursts of deletes and "
               "overwrites, and print the command that brings deleted keys back");
    usage.option("--scratch", "DIR", scratch_, "Folder for temporary files (default: $TMPDIR or /var/tmp)");
  }

  Result<int> run(const GlobalOptions& options) override {
    format_.json = options.json;
    format_.shortens = is_terminal_;
    configure_allocator_for_streams();
    auto done = check_options();
    if (done) done = choose_points();
    if (done) done = list();
    meter_.reset();
    const auto advice = done && summary_ ? advise_restores(options) : std::vector<RestoreAdvice>();
    if (done && summary_) options.json ? print(summary_json(advice)) : summary_->print_text();
    if (std::fflush(stdout) != 0 || std::ferror(stdout) != 0) return kUnavailable;
    if (!done) {
      const Error error = source_error(folder_, done.error());
      return report(error, options.json && !has_printed_);
    }
    print_escaped("Changes from " + backup::utc_text(points_.front().time_ms) + " to " +
                      backup::utc_text(points_.back().time_ms) +
                      (reaches_end_ ? ", where the backup ends" : "") + ": " + std::to_string(changes_) +
                      (gaps_ == 0 ? "" : ". Gaps: " + std::to_string(gaps_)),
                  stderr);
    if (summary_) warn_of_misleading_summary();
    // Scripts read the last lines of stdout, so this goes to stderr.
    for (const RestoreAdvice& one : advice) print_escaped(one.text + ":\n  " + one.command, stderr);
    return kOk;
  }

 private:
  Json summary_json(const std::vector<RestoreAdvice>& advice) const {
    Json result = summary_->json();
    result["restores"] = Json::array();
    for (const RestoreAdvice& one : advice)
      result["restores"].push_back({{"text", one.text}, {"command", one.command}});
    return result;
  }

  /// The mistake may be in no backup.
  bool has_stopped() const { return reaches_end_ && age_ms_of(points_.back()) > kLongestPointDistanceMs; }

  /// The most likely case comes first. A restore cannot select a single key.
  std::vector<RestoreAdvice> advise_restores(const GlobalOptions& options) const {
    std::vector<RestoreAdvice> advice;
    if (key_option_.is_given()) return advice;
    const auto time_of = [&](std::size_t point) { return backup::utc_text(points_[point].time_ms); };
    const auto add = [&](const std::string& text, backup::IntervalRange window, bool with_queues = false) {
      advice.push_back(
          {text, restore_command(points_[window.first], points_[window.end], with_queues, options)});
    };
    const auto job = summary_->delete_window();
    if (job) {
      add("To bring back the keys of " + summary_->describe_deletes(*job) + ", from " + time_of(job->first) +
              " to " + time_of(job->end),
          *job);
      if (queue_deletes_.lower_bound(job->first) != queue_deletes_.lower_bound(job->end))
        add("That leaves out job queues. If they were deleted too, and finished jobs may run again", *job,
            true);
    }
    const auto gap = summary_->last_gap();
    if (gap && job && gap->end == job->first)
      add("If that began in the gap after " + time_of(gap->first), {gap->first, job->end});
    if (gap && (!job || gap->first >= job->end))
      add("If the keys were deleted in the gap after " + time_of(gap->first), *gap);
    const std::size_t last = points_.size() - 1;
    if (has_stopped() || (reaches_end_ && (!job || summary_->is_routine())))
      add("If the keys were deleted after the backup's end", {last, last});
    return advice;
  }

  std::string restore_command(backup::PointInfo first, backup::PointInfo last, bool with_queues,
                              const GlobalOptions& options) const {
    std::string words = "restore " + quoted_for_shell(folder_.starts_with('-') ? "./" + folder_ : folder_);
    const std::string option = key_.starts_with('-') ? " --prefix=" : " --prefix ";
    words += key_.empty() ? " --everything" : option + quoted_for_shell(key_);
    words += " --point " + std::to_string(first.number) + " --deleted";
    if (with_queues) words += " --with-queues";
    // The time of a misdated point would be refused.
    if (last.time_ms <= unix_time_ms() + backup::kClockToleranceMs)
      words += " --until " + backup::utc_text(last.time_ms);
    if (!scratch_.empty()) words += " --scratch " + quoted_for_shell(scratch_);
    // This command has no cluster of its own, so it does not name the default one.
    const bool names_cluster = !options.nodes.empty() || !options.topology_file.empty();
    return names_cluster ? cluster_command(words, options) : "distrikv " + words;
  }

  void warn_of_misleading_summary() const {
    if (changes_ == 0 && key_option_.is_given())
      warn("no changes of this key were found. If it is a prefix, pass it with --prefix");
    if (summary_->is_routine())
      warn(
          "these deletes look routine, as in a queue, so that point may be far too early. To find the "
          "mistake, list the history of one affected key");
    const std::uint64_t age_ms = age_ms_of(points_.back());
    const bool wants_later_changes = !until_ || until_->unix_ms > points_.back().time_ms;
    if (wants_later_changes && age_ms > kLongestPointDistanceMs)
      warn("the backup ended " + format_duration(std::chrono::milliseconds(age_ms)) +
           " ago. If the mistake came later, restore its newest point (--point " +
           std::to_string(points_.back().number) + ')');
  }

  Result<void> check_options() const {
    if (key_option_.is_given() == prefix_option_.is_given())
      return Error{Errc::bad_request, "give either KEY or --prefix PREFIX"};
    if (since_ && until_ && since_->unix_ms > until_->unix_ms)
      return Error{Errc::bad_request, "--since is later than --until"};
    return key_option_.is_given() ? check_user_key(key_) : Result<void>();
  }

  /// The fewest points whose intervals cover the requested time.
  Result<void> choose_points() {
    const auto all = backup::list_points(folder_);
    if (!all) return all.error();
    if (all->empty())
      return Error{Errc::not_found, folder_ + " has no restore point: no backup into it has finished"};
    if (auto single = backup::check_not_merged(folder_, *all); !single) return single;
    const auto end = until_ ? point_covering(folder_, *all, *until_) : all->back();
    if (!end) return end.error();
    const auto first =
        since_ ? std::ranges::find(*all, backup::point_at(folder_, *all, since_->unix_ms, unix_time_ms()))
               : all->end();
    const auto last = std::ranges::find(*all, *end);
    starts_with_values_ = first == all->end();
    reaches_end_ = last + 1 == all->end();
    points_.assign(starts_with_values_ ? all->begin() : std::min(first, last), last + 1);
    return {};
  }

  void start_summary() {
    KnownKeys keys;
    if (points_.size() > 1) keys.load(folder_, points_.front(), {key_, key_option_.is_given()}, scratch_);
    summary_.emplace(points_, std::move(keys));
  }

  Result<void> list() {
    if (wants_summary_) start_summary();
    meter_.emplace("Reading", ProgressMeter::Unit::points);
    meter_->set_total(points_.size());
    auto done =
        starts_with_values_ && !summary_ ? print_values({.point = points_.front()}, {}) : Result<void>();
    while (true) {
      if (done) done = take_changes();
      if (done || std::ferror(stdout) != 0) return done;
      // If retention has overtaken the command, it continues at the oldest point that is left.
      const std::size_t overtaken = reached_;
      const auto left = backup::list_points(folder_);
      if (!left || left->empty() || left->front().number <= points_[overtaken].number) return done;
      reached_ = static_cast<std::size_t>(std::ranges::find(points_, left->front()) - points_.begin());
      if (reached_ == points_.size())
        return Error{Errc::unavailable, "the restore points expired while they were being read"};
      done = take_gap({overtaken, reached_}, {});
    }
  }

  Result<void> take_changes() {
    backup::ChangeReader reader(folder_, backup::Points(points_).subspan(reached_),
                                {key_, key_option_.is_given()});
    if (auto started = reader.start(); !started) return started;
    for (; reached_ + 1 < points_.size(); meter_->set_done(++reached_)) {
      const HistoryFormat::Interval interval{points_[reached_], points_[reached_ + 1]};
      const auto gaps = reader.advance([&](const backup::LoggedChange& change) {
        ++changes_;
        if (!summary_) return write(format_.change(interval, change));
        summary_->add_change(reached_, change);
        if (change.kind == backup::LoggedChange::Kind::remove && QueueRule{key_}.spares(change.record.key))
          queue_deletes_.insert(reached_);
        return Result<void>();
      });
      if (!gaps) return gaps.error();
      if (gaps->empty()) continue;
      if (auto taken = take_gap({reached_, reached_ + 1}, *gaps); !taken) return taken;
    }
    return {};
  }

  Result<void> take_gap(backup::IntervalRange gap, const std::vector<ShardId>& shards) {
    if (!summary_) return print_values({points_[gap.first], points_[gap.end]}, shards);
    ++gaps_;
    summary_->add_gap(gap);
    return {};
  }

  /// Prints the gap in these shards, or in all if none is given, and then their values.
  Result<void> print_values(HistoryFormat::Interval gap, const std::vector<ShardId>& shards) {
    auto point = backup::open_numbered_point(folder_, gap.point.number);
    if (!point) return point.error();
    std::vector<std::string> names;
    for (const ShardInfo& shard : (*point)->point().topology->shards) {
      if (shards.empty() || std::ranges::find(shards, shard.id) != shards.end()) names.push_back(shard.name);
    }
    const auto lines = read_values(**point, shards);
    point->reset();
    if (!lines) return lines.error();
    if (since_ || gap.after.number != 0) {
      ++gaps_;
      if (auto written = write(format_.gap(gap, names)); !written) return written;
    }
    return (*lines)->for_each([&](std::string_view /*key*/, std::string_view line) { return write(line); });
  }

  Result<std::unique_ptr<backup::Scratch>> read_values(backup::StoredPoint& point,
                                                       const std::vector<ShardId>& shards) const {
    const auto format = [&](std::string& out, const backup::RestoredRecord& record) {
      out = format_.value(point.info(), record);
      return Result<void>();
    };
    if (prefix_option_.is_given()) return sort_point_records(point, {key_}, scratch_, format, shards);
    std::string line = format_.missing(point.info(), key_);
    auto read =
        read_point_key(point, key_, [&](const backup::RestoredRecord& one) { return format(line, one); });
    std::unique_ptr<backup::Scratch> lines = std::make_unique<backup::MemoryScratch>();
    if (read) read = lines->put(key_, line);
    if (!read) return read.error();
    return lines;
  }

  Result<void> write(std::string_view line) {
    if (is_terminal_) meter_->clear();
    has_printed_ = true;
    return write_stdout(line);
  }

  std::string key_;  // or the prefix
  Option key_option_{nullptr};
  Option prefix_option_{nullptr};
  std::string folder_;
  std::string scratch_;
  std::optional<RestoreTime> since_;
  std::optional<RestoreTime> until_;
  HistoryFormat format_;
  bool wants_summary_ = false;
  bool is_terminal_ = isatty(STDOUT_FILENO) != 0;

  std::vector<backup::PointInfo> points_;
  std::size_t reached_ = 0;  // all changes up to this one of them are printed
  bool starts_with_values_ = false;
  bool reaches_end_ = false;
  bool has_printed_ = false;
  std::uint64_t changes_ = 0;
  std::uint64_t gaps_ = 0;
  std::optional<HistorySummary> summary_;
  std::set<std::size_t> queue_deletes_;  // the intervals with deletes that a restore would leave out
  std::optional<ProgressMeter> meter_;
};

}  // namespace

void add_history_command(Commands& commands) { add<HistoryCommand>(commands); }

}  // namespace dkv::cli
