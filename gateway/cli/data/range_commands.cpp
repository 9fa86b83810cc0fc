// The commands on a range of keys: scan, count, del-all and export.
#include <algorithm>
#include <cstdio>
#include <functional>
#include <future>
#include <unistd.h>

#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/call_settings.hpp"
#include "gateway/cli/data/folder_export.hpp"
#include "gateway/cli/data/leased_keys.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/data/record_format.hpp"
#include "gateway/cli/data/record_reader.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/text/empty_bound.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kRangeExitCodes = "0 success, 2 usage error, 3 cluster unavailable";

struct RangeOptions {
  Option prefix{nullptr};
  Option start{nullptr};
  Option end{nullptr};

  GivenBounds given() const {
    return {prefix.is_given() ? "PREFIX" : "", start.is_given() ? "--start" : "",
            end.is_given() ? "--end" : ""};
  }
};

template <class Range>
RangeOptions declare_range(Usage& usage, Range& range) {
  return {usage.argument("PREFIX", range.prefix, "Only keys with this prefix").optional(),
          usage.option("--start", "KEY", range.start, "Start of the range (inclusive)"),
          usage.option("--end", "KEY", range.end, "End of the range (exclusive)")};
}

/// Calls `take` with each page until that returns false or there is no more. With std::launch::async,
/// another thread fetches the next page meanwhile, so `take` must not use the client.
Result<void> for_each_page(const std::function<Result<ScanResult>(const ScanOptions&)>& scan,
                           ScanOptions what, const std::function<bool(const ScanResult&)>& take,
                           std::launch fetching) {
  for (auto page = scan(what);;) {
    if (!page) return page.error();
    what.cursor = page->cursor;
    std::future<Result<ScanResult>> next;
    if (!what.cursor.empty()) next = std::async(fetching, [&] { return scan(what); });
    if (!take(*page) || !next.valid()) return {};
    page = next.get();
  }
}

Result<void> for_each_page(Client& client, const ScanOptions& what,
                           const std::function<bool(const ScanResult&)>& take) {
  const auto scan = [&](const ScanOptions& next) { return client.scan(next); };
  return for_each_page(scan, what, take, std::launch::deferred);
}

void append_text_line(std::string& out, const rpc::ScanItem& item, bool keys_only) {
  out += printable(item.key);
  if (!keys_only && !item.is_group()) out.append("\t").append(printable(item.value));
  out += '\n';
}

/// Empties the buffer into stdout. False if stdout has failed.
bool write_page(std::string& buffer) {
  std::fwrite(buffer.data(), 1, buffer.size(), stdout);
  buffer.clear();
  return std::ferror(stdout) == 0;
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
        for (const rpc::ScanItem& item : page.items) {
          if (left == 0) break;
          append(buffer, item, range_.keys_only);
          --left;
        }
        if (options.json) buffer = escape_json_controls(buffer);
        return write_page(buffer) && left > 0;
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
                "to see how many keys match.",
            .examples =
                "distrikv del-all user/\n"
                "distrikv del-all --start log/2025 --end log/2026\n"
                "distrikv del-all --everything\n",
            .exit_codes = kRangeExitCodes};
  }

  void declare(Usage& usage) override {
    bounds_ = declare_range(usage, range_);
    usage.flag("--everything", range_.everything,
               "Delete every key; required if no prefix or range is given");
    settings_.declare_ack(usage);
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto bounded = check_empty_bounds(range_, bounds_.given()); !bounded) return bounded.error();
    return settings_.with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      std::uint64_t removed = 0;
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
        range_.cursor = done->cursor;
      } while (!range_.cursor.empty());
      progress.clear();
      return print_answer(options.json, {{"deleted", removed}},
                          "deleted " + std::to_string(removed) + " keys");
    });
  }

 private:
  RemoveOptions range_;
  RangeOptions bounds_;
  CallSettings settings_;
};

class ExportCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "export",
        .summary = "Write records to stdout in a format that import reads",
        .details =
            "The export is not one moment of the cluster: it may have a part of a transaction that runs "
            "meanwhile. Keys that have a lease are skipped, because a copy would outlive their owner. With "
            "--data, it needs no cluster, and prints what those files hold, which may be out of date.",
        .examples =
            "distrikv export user/ >users.jsonl\n"
            "distrikv export --format msgpack >all.msgpack\n"
            "distrikv export --data /var/lib/distrikv/kept-main-1 >old.jsonl\n",
        .exit_codes =
            "0 success, 1 the files of --data are damaged and the output is incomplete, 2 usage error, "
            "3 cluster unavailable"};
  }

  void declare(Usage& usage) override {
    declare_range(usage, range_);
    usage.choice("--format", format_, {{"json", Format::json}, {"msgpack", Format::msgpack}},
                 "JSON Lines (the default), or msgpack, which is smaller and faster");
    usage.option("--data", "DIR", data_, "Read the data folder of a stopped node, or one copy's folder")
        .not_empty();
    usage.option("--scratch", "DIR", scratch_, "With --data: the folder for a temporary copy of a shard");
  }

  Result<int> run(const GlobalOptions& options) override {
    const bool is_terminal = isatty(STDOUT_FILENO) != 0;
    if (is_terminal && format_ == Format::msgpack)
      return Error{Errc::bad_request, "msgpack is binary; redirect stdout to a file or a pipe"};
    ProgressMeter progress("Exporting", ProgressMeter::Unit::records);
    std::string buffer;
    const auto write = [&](const ScanResult& page) {
      for (const rpc::ScanItem& item : page.items) {
        if (format_ == Format::msgpack) {
          append_packed(buffer, item);
        } else {
          append_json_line(buffer, item, false);
        }
      }
      progress.add(page.items.size());
      if (is_terminal) buffer = escape_json_controls(buffer);
      return write_page(buffer);
    };
    if (!data_.empty()) {
      const auto done = export_folder(data_, range_, scratch_, write);
      progress.clear();
      if (!done) return done.error();
      for (const std::string& warning : done->warnings) warn(warning);
      warn_of_skipped_leases(done->leased);
      return done->is_complete ? kOk : kProblems;
    }
    range_.limit = kMaxScanItems;
    return settings_.with_client(options, [&](Client& client, const CallOptions&) -> Result<int> {
      KeyGroup leased;
      const auto scan = [&](const ScanOptions& next) -> Result<ScanResult> {
        auto page = client.scan(next);
        if (!page) return page;
        const auto patience = options.timeout.value_or(kDefaultTimeout);
        const auto dropped = drop_leased_items(client, page->items, patience, leased);
        if (!dropped) return dropped.error();
        return page;
      };
      const auto done = for_each_page(scan, range_, write, std::launch::async);
      progress.clear();
      warn_of_skipped_leases(leased);
      return done ? Result<int>(kOk) : done.error();
    });
  }

 private:
  ScanOptions range_;
  Format format_ = Format::json;
  std::string data_;
  std::string scratch_;
  CallSettings settings_;
};

}  // namespace

void add_range_commands(Commands& commands) {
  add<ScanCommand, CountCommand, DelAllCommand, ExportCommand>(commands);
}

}  // namespace dkv::cli
