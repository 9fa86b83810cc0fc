// The commands on a range of keys: scan, count and del-all.
#include <algorithm>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/key_range.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/cli/data/spared_queues.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/text/empty_bound.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kRangeExitCodes = "0 success, 2 usage error, 3 cluster unavailable";

void append_text_line(std::string& out, const rpc::ScanItem& item, bool keys_only) {
  out += printable(item.key);
  if (!keys_only && !item.is_group()) out.append("\t").append(printable(item.value));
  out += '\n';
}

class ScanCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "scan",
        .summary = "List records in key order",
        .details = "Prints one line per record: key and value separated by a tab, or an object with --json.",
        .examples =
            "distrikv scan user/\n"
            "distrikv scan --start b --end c --keys-only\n"
            "distrikv scan log/ --reverse --limit 10\n"
            "distrikv scan user/ --delimiter /\n",
        .exit_codes = kRangeExitCodes};
  }

  void declare(Usage& usage) override {
    declare_range(usage, range_);
    usage.option("--limit", "N", limit_, "Maximum number of records (default: all)").positive();
    usage.flag("--reverse", range_.reverse, "List in descending order");
    usage.flag("--keys-only", range_.keys_only, "Omit values");
    usage
        .option("--delimiter", "TEXT", range_.delimiter,
                "Group keys by the next delimiter after PREFIX, as in a directory")
        .not_empty();
    settings_.declare_read(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    range_.limit = static_cast<std::size_t>(std::min<std::uint64_t>(limit_, kMaxScanItems));
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) -> Result<int> {
      range_.read = call.read;
      range_.session = call.session;
      std::uint64_t left = limit_;
      const auto append = options.json ? append_json_line : append_text_line;
      std::string buffer;
      const auto done = for_each_page(client, range_, [&](const ScanResult& page) {
        buffer.clear();
        for (const rpc::ScanItem& item : page.items) {
          if (left == 0) break;
          append(buffer, item, range_.keys_only);
          --left;
        }
        if (options.json) buffer = escape_json_controls(buffer);
        return write_stdout(buffer) && left > 0;
      });
      return done ? Result<int>(kOk) : done.error();
    });
  }

 private:
  ScanOptions range_;
  std::uint64_t limit_ = UINT64_MAX;
  CallSettings settings_;
};

class CountCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "count",
            .summary = "Count keys",
            .examples =
                "distrikv count\n"
                "distrikv count user/\n",
            .exit_codes = kRangeExitCodes};
  }

  void declare(Usage& usage) override {
    declare_range(usage, range_);
    settings_.declare_read(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    range_.count_only = true;
    return settings_.with_client(options, [&](Client& client, const CallOptions& call) -> Result<int> {
      range_.read = call.read;
      range_.session = call.session;
      ProgressMeter progress("Counting", ProgressMeter::Unit::records);
      const auto done = for_each_page(client, range_, [&](const ScanResult& page) {
        progress.add(page.count);
        return true;
      });
      progress.clear();
      if (!done) return done.error();
      return print_answer(options.json, {{"count", progress.done()}}, std::to_string(progress.done()));
    });
  }

 private:
  ScanOptions range_;
  CallSettings settings_;
};

class DelAllCommand final : public Command {
 public:
  Help help() const override {
    return {.name = "del-all",
            .summary = "Delete all keys with a prefix or in a range",
            .details =
                "The deletion is not atomic. If it is interrupted, run the command again. Use distrikv count "
                "to see how many keys match. A job queue is spared, unless the range lies within it.",
            .examples =
                "distrikv del-all user/\n"
                "distrikv del-all --start log/2025 --end log/2026\n"
                "distrikv del-all 'shop/{mail}.queue/'\n"
                "distrikv del-all --everything\n",
            .exit_codes = kRangeExitCodes};
  }

  void declare(Usage& usage) override {
    bounds_ = declare_range(usage, range_);
    usage.flag("--everything", range_.everything,
               "Delete every key, also of queues; required if no prefix or range is given");
    usage.flag("--with-queues", range_.with_queues, "Also delete the job queues in the range");
    settings_.declare_ack(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto bounded = check_empty_bounds(range_, bounds_.given()); !bounded) return bounded.error();
    return settings_.with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      std::uint64_t removed = 0;
      QueueKeys spared;
      ProgressMeter progress("Deleting", ProgressMeter::Unit::records);
      do {
        const auto done = client.remove_all(range_);
        if (!done) {
          Error error = done.error();
          if (removed > 0)
            error.message +=
                "; " + std::to_string(removed) + " keys were deleted. Run the command again to continue";
          return error;
        }
        removed += done->removed;
        progress.add(done->removed);
        for (const std::string& name : done->spared_queues) spared.add(queue_base_named(name));
        range_.cursor = done->cursor;
      } while (!range_.cursor.empty());
      progress.clear();
      return report(options, removed, spared);
    });
  }

 private:
  static int report(const GlobalOptions& options, std::uint64_t removed, const QueueKeys& spared) {
    Json fields{{"deleted", removed}};
    std::string text = "deleted " + std::to_string(removed) + " keys";
    if (!spared.bases.empty()) {
      fields["spared_queues"] = spared.names();
      text += "; job queues were spared: " + list_queues(spared) + ". To delete them too, add --with-queues";
    }
    if (spared.has_more_queues) fields["more_spared_queues"] = true;
    return print_answer(options.json, fields, text);
  }

  RemoveOptions range_;
  RangeOptions bounds_;
  CallSettings settings_;
};

}  // namespace

void add_range_commands(Commands& commands) { add<ScanCommand, CountCommand, DelAllCommand>(commands); }

}  // namespace dkv::cli
