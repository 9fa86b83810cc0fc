// `distrikv salvage`: keeps what is readable of a stopped node's damaged replicas, and says how to restore
// the rest.
#include <algorithm>
#include <chrono>
#include <cstdio>
#include <filesystem>

#include "actors/runtime/posix_disk.hpp"
#include "actors/runtime/time.hpp"
#include "gateway/cli/cluster/offline_report.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/data/printable.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/common/folder/copy_markers.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/salvage/other_copies.hpp"
#include "gateway/recovery/salvage/salvage.hpp"
#include "gateway/recovery/salvage/unconfirmed.hpp"
#include "gateway/text/json_bytes.hpp"
#include "messages/reserved/keys.hpp"

namespace dkv::cli {

namespace {

/// With more ranges than this, the text has one command for them all.
constexpr std::size_t kMostPrintedRanges = 20;

/// `key` must have no zero byte.
std::string key_option(const std::string& name, const std::string& key) {
  std::string word = printable(key);
  if (word == key) {
    word = "'";
    for (const char c : key) word += c == '\'' ? std::string("'\\''") : std::string(1, c);
    word += '\'';
  }
  return " " + name + (key.starts_with('-') ? "=" : " ") + word;
}

/// A command line cannot hold a zero byte, so such a bound is widened.
std::string restore_options(const LostRange& range) {
  const std::string after = range.after.value_or("").substr(0, range.after.value_or("").find('\0'));
  const std::string before = range.before.value_or("");
  const std::string prefix(after.begin(), std::ranges::mismatch(after, before).in1);
  std::string options = prefix.empty() ? " --everything" : key_option("--prefix", prefix);
  if (!after.empty()) options += key_option("--after", after);
  if (!before.empty() && before.find('\0') == std::string::npos) options += key_option("--before", before);
  return options;
}

std::string utc_now() { return backup::utc_text(unix_time_ms()); }

/// Words the result. Its commands name the present time, because later backups lack the lost keys.
class SalvageReport {
 public:
  explicit SalvageReport(const std::string& shard)
      : shard_(shard),
        restore_("distrikv restore BACKUP_DIR --with-queues --at " + utc_now() + " --shard " + shard) {}

  std::string text(const Salvaged& result) const {
    std::string text = "shard " + shard_ + ": salvaged " + std::to_string(result.records) +
                       " records. The damaged files are in " + result.originals + "\n";
    if (!result.has_lost_keys() && !result.has_lost_reserved) return text + "  Nothing was lost.\n";
    for (const std::string& folder : result.unmatched)
      text += "  The store in " + folder + " fills no gap, because no log connects it with this copy.\n";
    if (!result.lost_ranges.empty()) text += ranges_text(result.lost_ranges);
    if (result.has_lost_reserved)
      text +=
          "  Content types, leases and the results of idempotent writes may be lost. A key that has lost its "
          "link to a lease never expires. restore --overwrite brings types and TTLs back.\n";
    for (const LostEvents& events : result.lost_events) {
      text += "  The writes after position " + to_string(events.after) +
              (events.upto ? " up to " + to_string(*events.upto) + " are lost.\n" : " may be lost.\n");
    }
    if (result.lost_events.empty()) return text;
    return text +
           "  So any key of this shard may be missing or out of date, and deleted keys may be back. If you "
           "have\n"
           "  a backup with those writes, start the node and run this before clients write again. It also\n"
           "  undoes the shard's changes since that backup, but it deletes no key:\n    " +
           overwrite_command() + "\n";
  }

  Json json(const Salvaged& result) const {
    Json json{{"outcome", "salvaged"},         {"records", result.records},
              {"originals", result.originals}, {"position", position_json(result.position)},
              {"lost_ranges", Json::array()},  {"lost_metadata", result.has_lost_reserved},
              {"lost_writes", Json::array()}};
    for (const LostRange& range : result.lost_ranges) {
      Json& one = json["lost_ranges"].emplace_back(Json::object());
      if (range.after) set_bytes(one, "after", *range.after);
      if (range.before) set_bytes(one, "before", *range.before);
      one["restore"] = restore_ + restore_options(range);
    }
    for (const LostEvents& events : result.lost_events) {
      Json& one = json["lost_writes"].emplace_back(Json{{"after", position_json(events.after)}});
      if (events.upto) one["upto"] = position_json(*events.upto);
      one["restore"] = overwrite_command();
    }
    return json;
  }

 private:
  static std::string range_text(const LostRange& range) {
    if (!range.after && !range.before) return "anywhere";
    if (!range.before) return "after " + printable(*range.after);
    if (!range.after) return "before " + printable(*range.before);
    return "between " + printable(*range.after) + " and " + printable(*range.before);
  }

  std::string ranges_text(const std::vector<LostRange>& ranges) const {
    std::string text;
    std::string commands;
    for (std::size_t i = 0; i < std::min(ranges.size(), kMostPrintedRanges); ++i) {
      text += "  Keys may be lost " + range_text(ranges[i]) + "\n";
      commands += "    " + restore_ + restore_options(ranges[i]) + "\n";
    }
    if (ranges.size() > kMostPrintedRanges) {
      text += "  and in " + std::to_string(ranges.size() - kMostPrintedRanges) + " more ranges\n";
      commands = "    " + restore_ + restore_options({ranges.front().after, ranges.back().before}) + "\n";
    }
    return text +
           "  Start the node, and fill them from a backup before clients write again. Existing keys are "
           "kept:\n" +
           commands;
  }

  std::string overwrite_command() const { return restore_ + " --allow-gap --everything --overwrite"; }

  std::string shard_;
  std::string restore_;
};

class SalvageCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "salvage",
        .summary = "Keep what is readable of a stopped node's damaged shards",
        .details =
            "Rebuilds each damaged replica from its intact records and log, and keeps the damaged files as "
            "salvaged-NAME-N. Prints the key ranges that are lost, and the restore commands that fill "
            "them.\n\n"
            "It is for a shard without a sound replica. If there is one, just start the node: it repairs "
            "itself. If all replicas are damaged, name the others with --from, so that they fill the gaps.",
        .examples =
            "distrikv salvage /var/lib/distrikv/delhi\n"
            "distrikv salvage /var/lib/distrikv/delhi --shard delhi --force --from /tmp/shard-delhi\n",
        .exit_codes =
            "0 success, also if keys were lost, 2 usage error or --force needed, 3 folder missing, "
            "unreadable, "
            "full or in use",
        .globals = Globals::json};
  }

  void declare(Usage& usage) override {
    usage.argument("DATA_DIR", path_, "Data folder").not_empty();
    usage.option("--shard", "NAME", only_, "Only this shard (default: all)").not_empty();
    usage.option("--from", "DIR", from_, "Data or shard folder of another replica; may be repeated");
    usage.flag("--force", is_forced_, "Salvage a shard that has other replicas; the result replaces them");
  }

  Result<int> run(const GlobalOptions& options) override {
    is_json_ = options.json;
    if (!from_.empty() && only_.empty()) return Error{Errc::bad_request, "--from needs --shard NAME"};
    const auto data = DataFolder::inspect(path_);
    if (!data) {
      report(data.error(), is_json_);
      return kUnavailable;
    }
    if (auto done = salvage_folder(*data); !done) {
      for (const Json& one : shards_) warn("finished before the error: " + one.dump());
      return done.error();
    }
    if (is_json_) print({{"data", data->path()}, {"shards", shards_}});
    return kOk;
  }

 private:
  static bool is_damaged(const ShardReport& report) {
    return report.problems.count > (report.is_marked ? 1U : 0U);
  }

  const ShardInfo* saved_shard(const std::string& name) const {
    const TopologyPtr& topology = saved_.accepted ? saved_.accepted : saved_.chosen;
    return topology ? topology->find_shard(name) : nullptr;
  }

  Result<void> check_is_alone(const std::string& name) const {
    const ShardInfo* shard = saved_shard(name);
    if (is_forced_ || (shard != nullptr && shard->replicas.empty() && shard->primary == saved_.node))
      return {};
    return Error{
        Errc::bad_request,
        "shard " + name + (shard != nullptr ? " has" : " may have") +
            " other replicas; nothing was changed. If one is sound, start this node: it repairs itself and "
            "loses nothing. A salvaged replica replaces all others. So only if all are damaged, stop the "
            "shard's nodes, and run this command with --force on its primary or last in-sync replica. Add "
            "--from with a copy of each other replica's folder"};
  }

  /// Checks all shards first, so that a refusal changes nothing.
  Result<std::vector<ShardReport>> check_shards(const DataFolder& data) {
    if (const auto node = data.node_name(); !node && node.error().code != Errc::corrupt) return node.error();
    auto names = data.shard_names();
    if (!names) return names.error();
    if (!only_.empty() && std::ranges::find(*names, only_) == names->end())
      return Error{Errc::bad_request, data.path() + " has no replica of shard " + printable(only_)};
    if (!only_.empty()) *names = {only_};
    if (auto saved = read_saved_state(data.path())) saved_ = std::move(*saved);
    std::vector<ShardReport> reports = check_with_progress(data, *names);
    for (const ShardReport& report : reports) {
      if (!report.unchecked.empty()) return Error{Errc::io_error, report.unchecked};
      if (!is_damaged(report)) continue;
      if (auto alone = check_is_alone(report.name); !alone) return alone.error();
    }
    return reports;
  }

  Result<void> find_others(const DataFolder& data, const ShardReport& report) {
    const ShardInfo* shard = saved_shard(report.name);
    if (shard == nullptr)
      return Error{Errc::bad_request, "--from needs the topology, which is unreadable in " + data.path()};
    auto found = find_other_copies(from_, *shard, data, saved_);
    if (!found) return found.error();
    if (found->unproven && is_damaged(report)) {
      return Error{Errc::bad_request,
                   *found->unproven +
                       " is not known to belong to this cluster; nothing was changed. If it "
                       "does, give --from the node's whole data folder"};
    }
    others_ = std::move(*found);
    return {};
  }

  /// Adds to the report of the last shard.
  Result<void> offer_unconfirmed(const DataFolder& data, const std::string& shard,
                                 const std::string& originals, const std::vector<std::string>& sources) {
    const auto files = export_unconfirmed(data, shard, originals, sources);
    if (!files) return files.error();
    for (const UnconfirmedRecords& one : *files) {
      if (is_json_) {
        shards_.back()["unconfirmed"].push_back(
            {{"from", one.source}, {"file", one.file}, {"records", one.records}});
        continue;
      }
      std::printf(
          "  %s has %s of the lost keys. They may have been changed or deleted since.\n"
          "  Review them, start the nodes, and before clients write again run:\n    distrikv%s\n",
          one.source.c_str(), std::to_string(one.records).c_str(), key_option("import", one.file).c_str());
    }
    return {};
  }

  /// The other copies were not at hand for the last salvage.
  Result<void> complete_earlier_salvage(const DataFolder& data, const std::string& shard) {
    const auto earlier = set_aside_folders(data.path(), shard, {"salvaged-"});
    if (earlier.empty()) return {};
    std::vector<std::string> sources;
    sources.reserve(others_.copies.size());
    for (const OtherCopy& copy : others_.copies) sources.push_back(copy.folder);
    return offer_unconfirmed(data, shard, earlier.back(), sources);
  }

  Result<void> salvage_folder(const DataFolder& data) {
    const auto reports = check_shards(data);
    if (!reports) return reports.error();
    if (auto found = from_.empty() ? Result<void>{} : find_others(data, reports->front()); !found)
      return found;
    for (const ShardReport& report : *reports) {
      if (auto done = is_damaged(report) ? rebuild(data, report) : leave(data, report); !done) return done;
    }
    if (reports->empty() && !is_json_) std::printf("%s holds no shard.\n", data.path().c_str());
    return {};
  }

  Result<void> rebuild(const DataFolder& data, const ShardReport& report) {
    const SalvageReport words(report.name);
    ProgressMeter meter("Salvaging", ProgressMeter::Unit::bytes);
    const auto result = salvage({.data = data,
                                 .report = report,
                                 .shard = saved_shard(report.name),
                                 .node = saved_.node.value_or(NodeId{}),
                                 .others = others_.copies,
                                 .progress = [&](std::uint64_t bytes) { meter.add(bytes); },
                                 .describe = [&](const Salvaged& one) { return words.text(one); }});
    meter.clear();
    if (!result) return result.error();
    tell(report.name, words.json(*result), words.text(*result));
    if (!result->has_lost_keys()) return {};
    const ShardInfo* shard = saved_shard(report.name);
    if (shard != nullptr && from_.size() < shard->replicas.size() && !is_json_)
      std::puts(
          "  Other replicas may have these keys, and keep their files. Run this again with --from for each.");
    return offer_unconfirmed(data, report.name, result->originals, result->unmatched);
  }

  Result<void> leave(const DataFolder& data, const ShardReport& report) {
    const std::string folder = data.shard_paths(report.name).log;
    PosixDisk disk(folder);
    std::string text = "shard " + report.name + ": sound, nothing to salvage\n";
    if (report.is_marked) {
      if (auto removed = disk.remove(kDamagedFile); !removed) return removed;
      text += "  It is no longer marked as damaged.\n";
    }
    if (disk.open(kSalvageReport, false))
      text += "  The report of an earlier salvage is in " + folder + "/" + kSalvageReport + "\n";
    tell(report.name, {{"outcome", report.is_marked ? "unmarked" : "sound"}}, text);
    return complete_earlier_salvage(data, report.name);
  }

  void tell(const std::string& name, const Json& json, const std::string& text) {
    if (is_json_) {
      shards_.emplace_back(Json{{"name", name}}).update(json);
    } else {
      std::fputs(text.c_str(), stdout);
      std::fflush(stdout);  // the next shard may be interrupted
    }
  }

  std::string path_;
  std::string only_;
  std::vector<std::string> from_;
  OtherCopies others_;
  bool is_forced_ = false;
  bool is_json_ = false;
  SavedState saved_;
  Json shards_ = Json::array();
};

}  // namespace

void add_salvage_command(Commands& commands) { add<SalvageCommand>(commands); }

}  // namespace dkv::cli
