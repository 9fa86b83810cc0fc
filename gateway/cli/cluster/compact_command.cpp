// `distrikv compact`: makes nodes return the free space inside their stores to the file system.
#include <algorithm>
#include <chrono>
#include <cstdint>
#include <cstdio>
#include <optional>
#include <set>
#include <string>
#include <thread>
#include <utility>
#include <vector>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/diagnosis/cluster_view.hpp"
#include "gateway/node/folder/data_folder.hpp"
#include "messages/compact.hpp"
#include "messages/compat_requests.hpp"
#include "topology/members.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kCompactPollInterval{100};
constexpr std::chrono::seconds kCompactPatience{10};

/// One copy of a shard, and how its compaction is going.
struct CompactedCopy {
  const ShardInfo* shard;
  const Answer* node;
  compact::Answer progress{};
  std::optional<Error> error{};
  std::optional<std::chrono::steady_clock::time_point> answered_at{};  // or first asked

  bool is_over() const { return progress.is_done || error; }
};

/// Accepts an empty name, or that of one of the cluster's shards or nodes.
Result<void> check_named(const std::string& kind, const auto& all, const std::string& name) {
  std::vector<std::string> names;
  names.reserve(all.size());
  for (const auto& one : all) names.push_back(one.name);
  if (name.empty() || std::ranges::count(names, name) > 0) return {};
  return Error{Errc::bad_request,
               "there is no " + kind + " \"" + name + "\"; the cluster has " + list(names)};
}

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
            "failed.",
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
    patience_ = made->deadline;
    made->deadline = std::min<std::chrono::milliseconds>(patience_, kDefaultTimeout);
    Observer client(*made);
    const auto view = look_at_cluster(client, StatusDetail::usage);
    if (!view) return explained(view.error());
    if (auto chosen = choose_copies(*view); !chosen) return chosen.error();
    if (auto ran = compact_all(client); !ran) return explained(ran.error());
    options.json ? print(copies_json()) : print_copies();
    return has_failures() ? kUnavailable : kOk;
  }

 private:
  static Error explained(const Error& error) {
    return error.code == Errc::forbidden ? Error{Errc::forbidden, "compact needs the role admin"} : error;
  }

  Result<void> choose_copies(const ClusterView& view) {
    if (auto known = check_named("shard", view.topology->shards, shard_name_); !known) return known;
    if (auto known = check_named("node", view.topology->nodes, node_name_); !known) return known;
    bool has_volatile = false;
    for (const Answer& node : view.answers) {
      if (!node_name_.empty() && node.node->name != node_name_) continue;
      for (const ShardInfo& shard : view.topology->shards) {
        if (!is_member(shard, node.node->id) || (!shard_name_.empty() && shard.name != shard_name_)) continue;
        has_volatile = has_volatile || shard.store == StoreKind::memory;
        if (shard.store == StoreKind::memory) continue;
        copies_.push_back({&shard, &node});
        // The total of the progress line includes the copies that wait for their turn.
        if (const MemberStatus* member = view.member(node.node->id, shard.id))
          copies_.back().progress.bytes_after = member->usage.live_bytes;
        if (!node.status)
          copies_.back().error = {Errc::unavailable,
                                  "the node is unreachable: " + node.status.error().message};
      }
    }
    if (!copies_.empty()) return {};
    if (has_volatile) return Error{Errc::bad_request, "a volatile shard has no file to compact"};
    return Error{Errc::bad_request, "node " + node_name_ + " has no copy of " +
                                        (shard_name_.empty() ? "any shard" : "shard " + shard_name_)};
  }

  /// The first unfinished copy of each node.
  std::vector<CompactedCopy*> active_copies() {
    std::vector<CompactedCopy*> active;
    std::set<const Answer*> busy;
    for (CompactedCopy& copy : copies_) {
      if (!copy.is_over() && busy.insert(copy.node).second) active.push_back(&copy);
    }
    return active;
  }

  /// Errors: forbidden, unauthenticated. Others concern one copy.
  Result<void> compact_all(Observer& client) {
    const std::string query = encode(compact::Query{random_number()});
    ProgressMeter meter("Compacting", ProgressMeter::Unit::bytes);
    for (auto active = active_copies(); !active.empty(); active = active_copies()) {
      std::vector<MaintenanceCall> calls;
      calls.reserve(active.size());
      for (CompactedCopy* copy : active) {
        calls.push_back(
            {copy->node->node->rpc, {copy->shard->id, rpc::Service::compact, query}, ReadMode::replica});
        if (!copy->answered_at) copy->answered_at = std::chrono::steady_clock::now();
      }
      const auto answers = client.maintain(std::move(calls));
      for (std::size_t i = 0; i < active.size(); ++i) {
        if (auto taken = take(answers[i], *active[i]); !taken) return taken;
      }
      show_progress(meter);
      if (std::ranges::none_of(active, &CompactedCopy::is_over))
        std::this_thread::sleep_for(kCompactPollInterval);
    }
    return {};
  }

  Result<void> take(const Result<std::string>& reply, CompactedCopy& copy) const {
    const auto now = std::chrono::steady_clock::now();
    const auto answer = reply ? compact::decode_answer(*reply) : reply.error();
    if (answer) {
      copy.progress = *answer;
      copy.answered_at = now;
      return {};
    }
    const Error& error = answer.error();
    if (error.code == Errc::forbidden || error.code == Errc::unauthenticated) return error;
    const bool may_pass = error.code == Errc::unavailable || error.code == Errc::overloaded;
    if (compat::lacks_request(error)) {
      copy.error = {Errc::wrong_version, "the node runs a release without compaction; upgrade it"};
    } else if (!may_pass || now - copy.answered_at.value_or(now) >= patience_) {
      copy.error = error;
    }
    return {};
  }

  void show_progress(ProgressMeter& meter) const {
    std::uint64_t total = 0;
    std::uint64_t written = 0;
    for (const CompactedCopy& copy : copies_) {
      if (copy.error) continue;
      total += copy.progress.bytes_after;
      written += copy.progress.bytes_written;
    }
    meter.set_total(total);
    meter.set_done(written);
  }

  bool has_failures() const {
    return std::ranges::any_of(copies_, [](const CompactedCopy& copy) { return copy.error.has_value(); });
  }

  std::uint64_t freed_bytes() const {
    std::uint64_t freed = 0;
    for (const CompactedCopy& copy : copies_) {
      const compact::Answer& sizes = copy.progress;
      if (sizes.is_done) freed += sizes.bytes_before - std::min(sizes.bytes_before, sizes.bytes_after);
    }
    return freed;
  }

  Json copies_json() const {
    Json json{{"ok", !has_failures()}, {"freed_bytes", freed_bytes()}, {"copies", Json::array()}};
    for (const CompactedCopy& copy : copies_) {
      Json one{{"node", copy.node->node->name}, {"shard", copy.shard->name}};
      if (copy.error) {
        one["error"] = {{"code", std::string(name_of(copy.error->code))}, {"message", copy.error->message}};
      } else {
        one["bytes_before"] = copy.progress.bytes_before;
        one["bytes_after"] = copy.progress.bytes_after;
      }
      json["copies"].push_back(std::move(one));
    }
    return json;
  }

  void print_copies() const {
    Table table({"NODE", "SHARD", "BEFORE", "AFTER"});
    for (const CompactedCopy& copy : copies_) {
      table.add({{copy.node->node->name},
                 {copy.shard->name},
                 {copy.error ? "-" : format_size(copy.progress.bytes_before)},
                 copy.error ? Cell{"failed", Tone::bad} : Cell{format_size(copy.progress.bytes_after)}});
    }
    table.print();
    std::printf("\nFreed %s.\n", format_size(freed_bytes()).c_str());
    for (const CompactedCopy& copy : copies_) {
      if (!copy.error) continue;
      print_escaped("! Shard " + copy.shard->name + " on " + copy.node->node->name +
                    " was not compacted: " + copy.error->message);
    }
  }

  std::string shard_name_;
  std::string node_name_;
  std::chrono::milliseconds patience_{};
  std::vector<CompactedCopy> copies_;
};

}  // namespace

void add_compact_command(Commands& commands) { add<CompactCommand>(commands); }

}  // namespace dkv::cli
