// `distrikv node`, `shard`, `rebalance`, `min-in-sync` and the settings of `heal` and
// `compression`. Each builds a control request for change_layout().

#include <algorithm>

#include "gateway/cli/cluster/await_copy.hpp"
#include "gateway/cli/cluster/compression_command.hpp"
#include "gateway/cli/cluster/layout_change.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/common/admin/layout.hpp"
#include "gateway/text/heal_text.hpp"
#include "messages/compat.hpp"
#include "messages/operation.hpp"
#include "topology/min_in_sync.hpp"
#include "topology/placement.hpp"
#include "topology/toml.hpp"
#include "topology/zones.hpp"

namespace dkv::cli {

namespace {

constexpr CommandGroup kNodeGroup{"node", "Add, move, drain or remove nodes, or choose the keepers"};
constexpr CommandGroup kShardGroup{"shard", "Add, resize or remove shards and their replicas"};
constexpr CommandGroup kHealGroup{"heal", ""};                // heal_command.cpp has its summary
constexpr CommandGroup kCompressionGroup{"compression", ""};  // and compression_command.cpp this one

/// What a command line gives. Each command declares some of the fields.
struct LayoutInput {
  rpc::Control request{};
  std::string host;
  std::string clients;
  ServicePorts ports{};
  std::string zone;
  bool clears_zone = false;
  std::uint64_t weight = 0;  // 0: not given
  std::uint64_t copies = 0;
  admin::RebalanceOptions rebalance;
  bool waits = false;
  bool allows_fewer_copies = false;  // of a new shard
  bool needs_existing = false;       // a removal without --if-exists
  std::chrono::milliseconds duration{};
};

Result<std::string> parse_zone(const std::string& text) {
  if (auto valid = check_zone_name(text); !valid) return valid.error();
  return text;
}

void declare_node(Usage& usage, LayoutInput& input) {
  usage.argument("NODE", input.request.node, "Node name");
}

void declare_addresses(Usage& usage, LayoutInput& input) {
  declare_node(usage, input);
  usage.option("--host", "HOST", input.host, "Host name or IP address at which other nodes reach it")
      .required();
  usage.option("--clients", "HOST", input.clients, "Host at which clients reach it (default: --host)");
  usage.option("--http", "PORT", input.ports[0], "HTTP port (default: 8080)").range(1, UINT16_MAX);
  usage.option("--rpc", "PORT", input.ports[1], "RPC port (default: 7001)").range(1, UINT16_MAX);
  usage.option("--events", "PORT", input.ports[2], "Replication port (default: 7002)").range(1, UINT16_MAX);
  usage.option("--peer", "PORT", input.ports[3], "Peer port (default: 7003)").range(1, UINT16_MAX);
  usage.option("--watch", "PORT", input.ports[4], "Watch port (default: 7004)").range(1, UINT16_MAX);
  usage.parsed("--zone", "ZONE", input.zone, parse_zone, "Its zone, such as a rack or an availability zone");
}

void declare_if_exists(Usage& usage, LayoutInput& input) {
  input.needs_existing = true;
  usage.flag(
      "--if-exists", [&input] { input.needs_existing = false; },
      "Succeed even if the name is unknown, as after a finished removal");
}

void declare_node_remove(Usage& usage, LayoutInput& input) {
  declare_node(usage, input);
  declare_if_exists(usage, input);
  usage.flag(
      "--fewer-copies", [&input] { compat::set_allows_fewer_copies(input.request, true); },
      "Accept fewer replicas if no other node can take them");
}

void declare_node_zone(Usage& usage, LayoutInput& input) {
  declare_node(usage, input);
  Option::exclusive({usage.option("ZONE", "", input.zone, "Such as a rack or an availability zone"),
                     usage.flag("--none", input.clears_zone, "Remove the node's zone")});
}

void declare_keepers(Usage& usage, LayoutInput& input) {
  usage.argument("NODES", input.request.names, "Node names");
}

void declare_shard(Usage& usage, LayoutInput& input) {
  usage.argument("SHARD", input.request.shard, "Shard name");
}

void declare_shard_remove(Usage& usage, LayoutInput& input) {
  declare_shard(usage, input);
  declare_if_exists(usage, input);
}

void declare_shard_add(Usage& usage, LayoutInput& input) {
  declare_shard(usage, input);
  usage
      .argument("NODES", input.request.names,
                "The primary, followed by the replicas (default: the least loaded nodes in different zones)")
      .optional();
  usage.option("--weight", "N", input.weight, "Share of the slots, relative to other shards (default: 1)")
      .range(1, kMaxWeight);
  usage.flag(
      "--volatile", [&input] { compat::set_store_name(input.request, name_of(StoreKind::memory)); },
      "Keep data only in memory; takes slots only from volatile shards");
  usage.flag("--fewer-copies", input.allows_fewer_copies, "Accept fewer NODES than other shards have");
}

void declare_shard_weigh(Usage& usage, LayoutInput& input) {
  declare_shard(usage, input);
  usage.argument("WEIGHT", input.weight, "Share of the slots, relative to other shards").range(1, kMaxWeight);
}

void declare_copy(Usage& usage, LayoutInput& input) {
  declare_shard(usage, input);
  declare_node(usage, input);
}

void declare_add_copy(Usage& usage, LayoutInput& input) {
  declare_copy(usage, input);
  usage.flag("--wait", input.waits, "Also wait until the copy is in sync, and show its progress");
}

void declare_remove_copy(Usage& usage, LayoutInput& input) {
  declare_copy(usage, input);
  usage
      .option("--copies", "N", input.copies,
              "First wait until N other nodes are in sync, including the primary")
      .range(1, rpc::kMaxControlNames);
}

void declare_rebalance(Usage& usage, LayoutInput& input) {
  const Option limit = usage
                           .option("--limit", "MIB", input.rebalance.limit_mib,
                                   "Limit each migration and each new replica to MIB MiB/s")
                           .range(1, 1'000'000);
  Option::exclusive(
      {limit, usage.flag("--pause", input.rebalance.pauses, "Pause migration and the moves of --copies"),
       usage.flag("--resume", input.rebalance.resumes, "End the pause and remove the limit"),
       usage.flag("--stop", input.rebalance.stops, "Cancel migration and the moves of --copies"),
       usage.flag("--copies", input.rebalance.moves_copies,
                  "Move replicas instead, until each node has its share")});
}

void declare_heal_after(Usage& usage, LayoutInput& input) {
  usage.duration("DURATION", input.duration, kHealDelayRange, "Such as 10m, which is the default").required();
}

void declare_heal_pause(Usage& usage, LayoutInput& input) {
  usage.duration("DURATION", input.duration, kHealPauseRange, "Such as 2h; 0 ends the pause").required();
}

Result<std::uint64_t> parse_min_in_sync(const std::string& text) {
  if (text == "default") return std::uint64_t{kDefaultMinInSync};
  const auto copies = parse_counter(text);
  if (copies && *copies >= 1 && *copies <= kMaxMinInSync) return static_cast<std::uint64_t>(*copies);
  return Error{Errc::bad_request,
               "give a number from 1 to " + std::to_string(kMaxMinInSync) + ", or default"};
}

void declare_min_in_sync(Usage& usage, LayoutInput& input) {
  usage
      .parsed("N", "", input.copies, parse_min_in_sync,
              "Copies, including the primary's; or default, which is two of three")
      .required();
}

/// Moves the values that parsing has left beside the request into it.
Result<void> complete_request(LayoutInput& input) {
  using enum rpc::ControlAction;
  rpc::Control& request = input.request;
  const rpc::ControlAction action = request.action;
  if (action == add_node || action == move_node) {
    auto addresses = node_addresses(input.host, input.clients, input.ports);
    if (!addresses) return addresses.error();
    request.names = std::move(*addresses);
    compat::add_zone(request, input.zone);
  } else if (action == set_zone && !input.clears_zone) {
    if (input.zone.empty()) return Error{Errc::bad_request, "give a ZONE, or --none"};
    if (auto valid = check_zone_name(input.zone); !valid) return valid;
    compat::add_zone(request, input.zone);
  } else if (action == add_shard || action == weigh_shard) {
    compat::set_weight(request, input.weight);
  } else if (action == remove_copy) {
    compat::set_min_copies(request, input.copies);
  } else if (action == set_min_in_sync) {
    compat::set_min_in_sync(request, input.copies);
  } else if (action == set_healing || action == pause_healing) {
    compat::set_heal_ms(request, static_cast<std::uint64_t>(input.duration.count()));
  } else if (action == rebalance) {
    admin::apply_rebalance_options(input.rebalance, request);
  }
  return {};
}

/// Fails a removal that has found nothing to remove. The nodes accept it, because they cannot tell a misspelt
/// name from a request that is repeated after its answer was lost.
Result<admin::Outcome> require_removal(Result<admin::Outcome> outcome) {
  if (!outcome) {
    Error error = outcome.error();
    if (exit_code_of(error.code) == kUnavailable) error.message += ". Run the command again with --if-exists";
    return error;
  }
  const auto unknown = std::ranges::find(outcome->warnings, admin::kNothingRemoved, &admin::Warning::code);
  if (unknown == outcome->warnings.end()) return outcome;
  return Error{Errc::bad_request,
               unknown->message + ". Correct the name, or add --if-exists if it may be gone already"};
}

struct LayoutKind {
  const CommandGroup* group;
  const char* name;
  rpc::ControlAction action;
  void (*declare)(Usage&, LayoutInput&);
  const char* summary;
  const char* examples;
};

constexpr LayoutKind kLayoutKinds[] = {
    {&kNodeGroup, "add", rpc::ControlAction::add_node, declare_addresses,
     "Register a new node, to be started with --join",
     "distrikv node add pune --host 127.0.0.10\n"
     "distrikvd --join 127.0.0.2:7001 --node pune --data pune\n"},
    {&kNodeGroup, "move", rpc::ControlAction::move_node, declare_addresses,
     "Change the addresses of a stopped node; restart it with --join",
     "distrikv node move delhi --host 127.0.0.10\n"},
    {&kNodeGroup, "remove", rpc::ControlAction::remove_node, declare_node_remove,
     "Remove a live or dead node, after replacing its replicas", "distrikv node remove delhi-replica\n"},
    {&kNodeGroup, "drain", rpc::ControlAction::drain_node, declare_node,
     "Move a node's primaries away; it gets no new ones or new replicas", "distrikv node drain delhi\n"},
    {&kNodeGroup, "undrain", rpc::ControlAction::undrain_node, declare_node,
     "Let a drained node have primaries and new replicas again", "distrikv node undrain delhi\n"},
    {&kNodeGroup, "zone", rpc::ControlAction::set_zone, declare_node_zone,
     "Set a node's zone; replicas and keepers are placed in different ones",
     "distrikv node zone delhi north\n"
     "distrikv node zone delhi --none\n"},
    {&kNodeGroup, "keepers", rpc::ControlAction::give_keepers, declare_keepers,
     "Choose the 1, 3 or 5 nodes that store the topology", "distrikv node keepers delhi mumbai pune\n"},
    {&kShardGroup, "add", rpc::ControlAction::add_shard, declare_shard_add,
     "Add a shard and migrate its share of the slots to it",
     "distrikv shard add pune pune pune-replica\n"
     "distrikv shard add goa --dry-run\n"},
    {&kShardGroup, "remove", rpc::ControlAction::remove_shard, declare_shard_remove,
     "Migrate a shard's slots to the other shards and remove it", "distrikv shard remove pune\n"},
    {&kShardGroup, "weigh", rpc::ControlAction::weigh_shard, declare_shard_weigh,
     "Change a shard's share of the slots", "distrikv shard weigh pune 2\n"},
    {&kShardGroup, "add-copy", rpc::ControlAction::add_copy, declare_add_copy,
     "Add a replica of a shard to a node", "distrikv shard add-copy delhi pune\n"},
    {&kShardGroup, "remove-copy", rpc::ControlAction::remove_copy, declare_remove_copy,
     "Remove a replica of a shard from a node", "distrikv shard remove-copy delhi pune --copies 2\n"},
    {nullptr, "rebalance", rpc::ControlAction::rebalance, declare_rebalance,
     "Spread slots by weight and primaries evenly, or control migration",
     "distrikv rebalance --dry-run\n"
     "distrikv rebalance --limit 10\n"},
    {&kHealGroup, "after", rpc::ControlAction::set_healing, declare_heal_after,
     "Rebuild a copy that is out of sync for this long; ends a pause", "distrikv heal after 30m\n"},
    {&kHealGroup, "pause", rpc::ControlAction::pause_healing, declare_heal_pause,
     "Pause healing for this long, such as during maintenance", "distrikv heal pause 2h\n"},
    {&kHealGroup, "off", rpc::ControlAction::set_healing, [](Usage&, LayoutInput&) {},
     "Turn healing off, until the next heal after", "distrikv heal off\n"},
    {&kCompressionGroup, "on", rpc::ControlAction::compression_on, [](Usage&, LayoutInput&) {},
     "Compress new values on disk; compact converts the others",
     "distrikv compression on\ndistrikv compact\n"},
    {&kCompressionGroup, "off", rpc::ControlAction::compression_off, [](Usage&, LayoutInput&) {},
     "Store new values as they are; compact converts the others",
     "distrikv compression off\ndistrikv compact\n"},
    {nullptr, "min-in-sync", rpc::ControlAction::set_min_in_sync, declare_min_in_sync,
     "Refuse writes to a shard that has fewer than N copies in sync",
     "distrikv min-in-sync 2\ndistrikv min-in-sync default\n"},
};

class LayoutCommand final : public Command {
 public:
  explicit LayoutCommand(const LayoutKind& kind) : kind_(kind) { input_.request.action = kind.action; }

  Help help() const override {
    return {
        .group = kind_.group,
        .name = kind_.name,
        .summary = kind_.summary,
        .details =
            "Waits until the change is complete; --timeout applies only while the cluster is unavailable. If "
            "the command is interrupted, run it again to continue.",
        .examples = kind_.examples,
        .exit_codes = "0 success, 2 usage error or change rejected, 3 cluster unavailable or outcome unknown",
        .needs_admin = true};
  }

  void declare(Usage& usage) override {
    kind_.declare(usage, input_);
    usage.flag("--dry-run", input_.request.only_tells, "Show the first step without changing anything");
  }

  Result<int> run(const GlobalOptions& options) override {
    if (const auto completed = complete_request(input_); !completed) return completed.error();
    const rpc::Control& request = input_.request;
    auto outcome = change_layout(options, request, input_.allows_fewer_copies);
    if (input_.needs_existing) outcome = require_removal(std::move(outcome));
    if (!outcome) return outcome.error();
    if (request.action == rpc::ControlAction::compression_off) {
      if (const auto warning = check_space_for_plain_values(options))
        outcome->warnings.push_back({"not_enough_space", *warning});
    }
    if (input_.waits && !request.only_tells) {
      if (const auto filled = await_copy(options, request.shard, request.node); !filled)
        return filled.error();
    }
    return print_outcome(*outcome, options.json);
  }

 private:
  const LayoutKind& kind_;
  LayoutInput input_;
};

}  // namespace

void add_layout_commands(Commands& commands) {
  for (const LayoutKind& kind : kLayoutKinds) commands.push_back(std::make_unique<LayoutCommand>(kind));
}

}  // namespace dkv::cli
