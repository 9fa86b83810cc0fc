// `distrikv compact`: makes nodes return the free space inside their stores to the file system.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <string>
#include <utility>

#include "gateway/cli/cluster/compaction_run.hpp"
#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"

namespace dkv::cli {

namespace {

class CompactCommand final : public Command {
 public:
  Help help() const override {
    return {
        .name = "compact",
        .summary = "Return unused disk space now, while the shards serve",
        .details =
            "Nodes do this by themselves once most of a store is unused. Each node compacts one shard at "
            "a time, and needs free disk space for that shard's live data. A compaction continues if this "
            "command is interrupted. A node that is silent for --timeout (default: 10) is reported as "
            "failed. It also converts the stored values after distrikv compression on or off.",
        .examples =
            "distrikv compact\n"
            "distrikv compact --shard delhi --on delhi-replica\n",
        .exit_codes =
            "0 all copies were compacted, 2 usage error or access denied, 3 a copy was not compacted"};
  }

  void declare(Usage& usage) override {
    usage.option("--shard", "SHARD", shard_name_, "Only this shard (default: all)").not_empty();
    usage.option("--on", "NODE", node_name_, "Only the copies on this node (default: all)").not_empty();
  }

  Result<int> run(const GlobalOptions& options) override {
    auto made = client_options(options, kCompactPatience);
    if (!made) return made.error();
    const auto patience = made->deadline;
    made->deadline = std::min<std::chrono::milliseconds>(patience, kDefaultTimeout);
    Observer client(*made);
    const auto view = look_at_cluster(client, StatusDetail::usage);
    if (!view) return explained(view.error());
    CompactionRun run(*view, patience, false);
    if (auto chosen = run.choose_copies(shard_name_, node_name_); !chosen) return chosen.error();
    if (auto ran = run.run(client); !ran) return explained(ran.error());
    options.json ? print(copies_json(run)) : print_copies(run);
    for (const CompactedCopy& copy : run.copies()) {
      if (copy.progress.plain_bytes == 0) continue;
      warn("shard " + copy.shard->name + " on " + copy.node->node->name +
           " stays compressed: the disk has no space for " + format_size(copy.progress.plain_bytes) +
           " of plain values");
    }
    return run.has_failures() ? kUnavailable : kOk;
  }

 private:
  static Error explained(const Error& error) {
    return error.code == Errc::forbidden ? Error{Errc::forbidden, "compact needs the role admin"} : error;
  }

  static std::uint64_t freed_bytes(const CompactionRun& run) {
    std::uint64_t freed = 0;
    for (const CompactedCopy& copy : run.copies()) {
      const compact::Answer& sizes = copy.progress;
      if (sizes.is_done) freed += sizes.bytes_before - std::min(sizes.bytes_before, sizes.bytes_after);
    }
    return freed;
  }

  static Json copies_json(const CompactionRun& run) {
    Json json{{"ok", !run.has_failures()}, {"freed_bytes", freed_bytes(run)}, {"copies", Json::array()}};
    for (const CompactedCopy& copy : run.copies()) {
      Json one = copy.json();
      if (!copy.error) {
        one["bytes_before"] = copy.progress.bytes_before;
        one["bytes_after"] = copy.progress.bytes_after;
      }
      json["copies"].push_back(std::move(one));
    }
    return json;
  }

  static void print_copies(const CompactionRun& run) {
    Table table({"NODE", "SHARD", "BEFORE", "AFTER"});
    for (const CompactedCopy& copy : run.copies()) {
      table.add({{copy.node->node->name},
                 {copy.shard->name},
                 {copy.error ? "-" : format_size(copy.progress.bytes_before)},
                 copy.error ? Cell{"failed", Tone::bad} : Cell{format_size(copy.progress.bytes_after)}});
    }
    table.print();
    std::printf("\nFreed %s.\n", format_size(freed_bytes(run)).c_str());
    for (const CompactedCopy& copy : run.copies()) {
      if (!copy.error) continue;
      print_escaped("! Shard " + copy.shard->name + " on " + copy.node->node->name +
                    " was not compacted: " + copy.error->message);
    }
  }

  std::string shard_name_;
  std::string node_name_;
};

}  // namespace

void add_compact_command(Commands& commands) { add<CompactCommand>(commands); }

}  // namespace dkv::cli
