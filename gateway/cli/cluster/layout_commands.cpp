// `distrikv node`, `shard`, `rebalance` and `min-in-sync`. Each builds a control request for
// change_layout().

#include "gateway/cli/cluster/layout_change.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "messages/compat.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/placement.hpp"
#include "topology/toml.hpp"
#include "topology/zones.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kNodeGroup{"node", "Add, move or remove nodes, or choose the keepers"};
constexpr CommandGroup kShardGroup{"shard", "Add, resize or remove shards and their replicas"};

Help layout_help(const CommandGroup* group, const char* name, const char* summary, const char* examples) {
  return {
      .group = group,
      .name = name,
      .summary = summary,
      .details =
          "Waits until the change is complete; --timeout applies only while the cluster is unavailable. If "
          "the command is interrupted, run it again to continue.",
      .examples = examples,
      .exit_codes = "0 success, 2 usage error or change rejected, 3 cluster unavailable or outcome unknown"};
}

Result<std::string> parse_zone(const std::string& text) {
  if (auto valid = check_zone_name(text); !valid) return valid.error();
  return text;
}

class LayoutCommand : public Command {
 protected:
  void declare_node(Usage& usage) { usage.argument("NODE", request_.node, "Node name"); }
  void declare_shard(Usage& usage) { usage.argument("SHARD", request_.shard, "Shard name"); }
  void declare_dry_run(Usage& usage) {
    usage.flag("--dry-run", request_.only_tells, "Show the first step without changing anything");
  }

  int send(const GlobalOptions& options, rpc::ControlAction action) {
    request_.action = action;
    return change_layout(options, request_);
  }

  rpc::Control request_;
};

/// A command that takes a node and its addresses.
class AddressCommand : public LayoutCommand {
 public:
  void declare(Usage& usage) override {
    declare_node(usage);
    usage.option("--host", "HOST", host_, "Host name or IP address at which other nodes reach it").required();
    usage.option("--clients", "HOST", clients_, "Host at which clients reach it (default: --host)");
    usage.option("--http", "PORT", ports_[0], "HTTP port (default: 8080)").range(1, UINT16_MAX);
    usage.option("--rpc", "PORT", ports_[1], "RPC port (default: 7001)").range(1, UINT16_MAX);
    usage.option("--events", "PORT", ports_[2], "Replication port (default: 7002)").range(1, UINT16_MAX);
    usage.option("--peer", "PORT", ports_[3], "Peer port (default: 7003)").range(1, UINT16_MAX);
    usage.option("--watch", "PORT", ports_[4], "Watch port (default: 7004)").range(1, UINT16_MAX);
    usage.parsed("--zone", "ZONE", zone_, parse_zone, "Its zone, such as a rack or an availability zone");
    declare_dry_run(usage);
  }

 protected:
  int send_addresses(const GlobalOptions& options, rpc::ControlAction action) {
    auto addresses = node_addresses(host_, clients_, ports_);
    if (!addresses) return report(addresses.error(), options.json);
    request_.names = std::move(*addresses);
    compat::add_zone(request_, zone_);
    return send(options, action);
  }

 private:
  std::string host_;
  std::string clients_;
  std::string zone_;
  ServicePorts ports_{};
};

class NodeAddCommand final : public AddressCommand {
 public:
  Help help() const override {
    return layout_help(&kNodeGroup, "add", "Register a new node, to be started with --join",
                       "distrikv node add pune --host 127.0.0.10\n"
                       "distrikvd --join 127.0.0.2:7001 --node pune --data pune\n");
  }

  int run(const GlobalOptions& options) override {
    return send_addresses(options, rpc::ControlAction::add_node);
  }
};

class NodeMoveCommand final : public AddressCommand {
 public:
  Help help() const override {
    return layout_help(&kNodeGroup, "move", "Change the addresses of a stopped node; restart it with --join",
                       "distrikv node move delhi --host 127.0.0.10\n");
  }

  int run(const GlobalOptions& options) override {
    return send_addresses(options, rpc::ControlAction::move_node);
  }
};

class NodeRemoveCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kNodeGroup, "remove", "Remove a live or dead node, after replacing its replicas",
                       "distrikv node remove delhi-replica\n");
  }

  void declare(Usage& usage) override {
    declare_node(usage);
    usage.flag(
        "--fewer-copies", [this] { compat::set_allows_fewer_copies(request_, true); },
        "Accept fewer replicas if no other node can take them");
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override { return send(options, rpc::ControlAction::remove_node); }
};

class NodeZoneCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kNodeGroup, "zone",
                       "Set a node's zone; replicas and keepers are placed in different ones",
                       "distrikv node zone delhi north\n"
                       "distrikv node zone delhi --none\n");
  }

  void declare(Usage& usage) override {
    declare_node(usage);
    Option::exclusive({usage.option("ZONE", "", zone_, "Such as a rack or an availability zone"),
                       usage.flag("--none", clears_, "Remove the node's zone")});
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override {
    if (!clears_) {
      if (zone_.empty()) return report(Error{Errc::bad_request, "give a ZONE, or --none"}, options.json);
      if (auto valid = check_zone_name(zone_); !valid) return report(valid.error(), options.json);
      compat::add_zone(request_, zone_);
    }
    return send(options, rpc::ControlAction::set_zone);
  }

 private:
  std::string zone_;
  bool clears_ = false;
};

class NodeKeepersCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kNodeGroup, "keepers", "Choose the 1, 3 or 5 nodes that store the topology",
                       "distrikv node keepers delhi mumbai pune\n");
  }

  void declare(Usage& usage) override {
    usage.argument("NODES", request_.names, "Node names");
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override { return send(options, rpc::ControlAction::give_keepers); }
};

class ShardAddCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kShardGroup, "add", "Add a shard and migrate its share of the slots to it",
                       "distrikv shard add pune pune pune-replica\n"
                       "distrikv shard add goa --dry-run\n");
  }

  void declare(Usage& usage) override {
    declare_shard(usage);
    usage
        .argument(
            "NODES", request_.names,
            "The primary, followed by the replicas (default: the least loaded nodes in different zones)")
        .optional();
    usage.option("--weight", "N", weight_, "Share of the slots, relative to other shards (default: 1)")
        .range(1, kMaxWeight);
    usage.flag(
        "--volatile", [this] { compat::set_store_name(request_, name_of(StoreKind::memory)); },
        "Keep data only in memory; takes slots only from volatile shards");
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override {
    compat::set_weight(request_, weight_);
    return send(options, rpc::ControlAction::add_shard);
  }

 private:
  std::uint64_t weight_ = 0;  // 0: not given
};

class ShardRemoveCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kShardGroup, "remove", "Migrate a shard's slots to the other shards and remove it",
                       "distrikv shard remove pune\n");
  }

  void declare(Usage& usage) override {
    declare_shard(usage);
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override { return send(options, rpc::ControlAction::remove_shard); }
};

class ShardWeighCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kShardGroup, "weigh", "Change a shard's share of the slots",
                       "distrikv shard weigh pune 2\n");
  }

  void declare(Usage& usage) override {
    declare_shard(usage);
    usage.argument("WEIGHT", weight_, "Share of the slots, relative to other shards").range(1, kMaxWeight);
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override {
    compat::set_weight(request_, weight_);
    return send(options, rpc::ControlAction::weigh_shard);
  }

 private:
  std::uint64_t weight_ = 0;
};

class AddCopyCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kShardGroup, "add-copy", "Add a replica of a shard to a node",
                       "distrikv shard add-copy delhi pune\n");
  }

  void declare(Usage& usage) override {
    declare_shard(usage);
    declare_node(usage);
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override { return send(options, rpc::ControlAction::add_copy); }
};

class RemoveCopyCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(&kShardGroup, "remove-copy", "Remove a replica of a shard from a node",
                       "distrikv shard remove-copy delhi pune --copies 2\n");
  }

  void declare(Usage& usage) override {
    declare_shard(usage);
    declare_node(usage);
    usage
        .option("--copies", "N", copies_, "First wait until N other nodes are in sync, including the primary")
        .range(1, rpc::kMaxControlNames);
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override {
    compat::set_min_copies(request_, copies_);
    return send(options, rpc::ControlAction::remove_copy);
  }

 private:
  std::uint64_t copies_ = 0;
};

class RebalanceCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(nullptr, "rebalance", "Migrate slots to match shard weights, or control migration",
                       "distrikv rebalance --dry-run\n"
                       "distrikv rebalance --limit 10\n");
  }

  void declare(Usage& usage) override {
    const Option limit =
        usage.option("--limit", "MIB", limit_mib_, "Limit migration to MIB MiB/s per destination shard")
            .range(1, 1'000'000);
    Option::exclusive({limit, usage.flag("--pause", pause_, "Pause migration"),
                       usage.flag("--resume", resume_, "Resume migration and remove the limit"),
                       usage.flag("--stop", stop_, "Cancel migration; slots stay where they are now")});
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override {
    if (stop_) return send(options, rpc::ControlAction::stop_moves);
    if (!pause_ && !resume_ && limit_mib_ == 0) return send(options, rpc::ControlAction::rebalance);
    compat::set_move_rate_kib(request_, resume_ ? kAnyMoveRate : limit_mib_ << 10);  // 0 pauses
    return send(options, rpc::ControlAction::limit_moves);
  }

 private:
  std::uint64_t limit_mib_ = 0;
  bool pause_ = false;
  bool resume_ = false;
  bool stop_ = false;
};

class MinInSyncCommand final : public LayoutCommand {
 public:
  Help help() const override {
    return layout_help(nullptr, "min-in-sync",
                       "Refuse writes to a shard that has fewer than N copies in sync",
                       "distrikv min-in-sync 2\n");
  }

  void declare(Usage& usage) override {
    usage.argument("N", copies_, "Copies, including the primary's; a new cluster has 1")
        .range(1, kMaxMinInSync);
    declare_dry_run(usage);
  }

  int run(const GlobalOptions& options) override {
    compat::set_min_in_sync(request_, copies_);
    return send(options, rpc::ControlAction::set_min_in_sync);
  }

 private:
  std::uint64_t copies_ = 0;
};

}  // namespace

void add_layout_commands(Commands& commands) {
  add<NodeAddCommand, NodeMoveCommand, NodeRemoveCommand, NodeZoneCommand, NodeKeepersCommand>(commands);
  add<ShardAddCommand, ShardRemoveCommand, ShardWeighCommand, AddCopyCommand, RemoveCopyCommand>(commands);
  add<RebalanceCommand, MinInSyncCommand>(commands);
}

}  // namespace dkv::cli
