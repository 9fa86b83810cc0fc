#include <algorithm>
#include <cstdio>
#include <sstream>

#include "gateway/cli/cluster/table.hpp"
#include "gateway/cli/commands.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/client/client.hpp"
#include "gateway/common/json/cluster_json.hpp"
#include "topology/generate.hpp"
#include "topology/lineage.hpp"
#include "topology/toml.hpp"
#include "topology/zones.hpp"

namespace dkv::cli {

namespace {

/// Zones and min_in_sync are only in the whole topology, which needs the role monitor and a recent release.
TopologyPtr whole_or_known(const ClientOptions& options, const TopologyPtr& known) {
  // The short first round passes over a silent seed.
  for (const std::chrono::milliseconds patience : {std::chrono::milliseconds(50), std::chrono::milliseconds(1000)}) {
    Client client(with_deadline(options, patience));
    for (const std::string& endpoint : options.seeds) {
      auto whole = client.whole_topology_of(endpoint);
      if (!whole && whole.error().code == Errc::forbidden) return known;
      if (whole && whole->version >= known->version &&
          membership_of(lineage_of(*whole), lineage_of(*known)) != Membership::foreign)
        return std::make_shared<const Topology>(std::move(*whole));
    }
  }
  return known;
}

Result<TopologyPtr> find_topology(const GlobalOptions& options, bool wants_whole) {
  if (!options.topology_file.empty()) {
    auto loaded = load_topology(options.topology_file);
    if (!loaded) return Error{Errc::bad_request, loaded.error().message};
    return std::make_shared<const Topology>(std::move(*loaded));
  }
  auto made = client_options(options);
  if (!made) return made.error();
  auto known = Client(*made).topology();
  if (!known || !wants_whole) return known;
  return whole_or_known(*made, *known);
}

/// "primary:delhi,replica:mumbai", or "-" for a node without a shard.
std::string roles_of(const Topology& topology, NodeId node) {
  std::string roles;
  for (const ShardInfo& shard : topology.shards) {
    if (!is_member(shard, node)) continue;
    roles += (roles.empty() ? "" : ",") + std::string(shard.primary == node ? "primary:" : "replica:") +
             shard.name;
  }
  return roles.empty() ? "-" : roles;
}

std::string names_of(const Topology& topology, const std::vector<NodeId>& nodes) {
  std::string names;
  for (const NodeId id : nodes) names += (names.empty() ? "" : ",") + topology.find_node(id)->name;
  return names.empty() ? "-" : names;
}

std::string keepers_of(const Topology& topology) {
  std::vector<NodeId> nodes;
  for (const Keeper& keeper : topology.keepers) nodes.push_back(keeper.node);
  return names_of(topology, nodes);
}

std::string share_of(std::size_t slots) {
  char text[32];
  std::snprintf(text, sizeof text, "%zu (%.1f%%)", slots, 100.0 * static_cast<double>(slots) / kSlotCount);
  return text;
}

void print_tables(const Topology& topology) {
  std::string settings = topology.failover == Failover::standard ? "" : ", fast failover";
  if (topology.min_in_sync > 1) settings += ", min_in_sync " + std::to_string(topology.min_in_sync);
  if (topology.compression) settings += ", compression";
  std::printf("cluster %s, topology version %llu, keepers %s%s\n\n", topology.name.c_str(),
              static_cast<unsigned long long>(topology.version), keepers_of(topology).c_str(),
              settings.c_str());
  std::vector<std::string> headings{"NODE", "HTTP", "RPC", "ROLES"};
  if (has_zones(topology)) headings.emplace_back("ZONE");
  Table nodes(std::move(headings));
  for (const NodeInfo& node : topology.nodes) {
    std::vector<Cell> row{{node.name}, {node.http}, {node.rpc}, {roles_of(topology, node.id)}};
    if (has_zones(topology)) row.push_back({node.zone.empty() ? "-" : node.zone});
    nodes.add(std::move(row));
  }
  nodes.print();
  std::printf("\n");
  Table shards({"SHARD", "PRIMARY", "REPLICAS", "IN SYNC", "STORE", "SLOTS"});
  for (const ShardInfo& shard : topology.shards) {
    const auto slots = std::count(topology.slots.begin(), topology.slots.end(), shard.id);
    shards.add({{shard.name},
                {topology.find_node(shard.primary)->name},
                {names_of(topology, shard.replicas)},
                {names_of(topology, shard.in_sync)},
                {name_of(shard.store)},
                {share_of(static_cast<std::size_t>(slots))}});
  }
  shards.print();
}

void print_plain(const Topology& topology) {
  for (const NodeInfo& node : topology.nodes) {
    std::printf("%s %s %s %s\n", node.name.c_str(), node.http.c_str(), node.rpc.c_str(),
                roles_of(topology, node.id).c_str());
  }
}

std::vector<std::string> comma_separated(const std::string& text) {
  std::vector<std::string> items;
  std::istringstream stream(text);
  for (std::string item; std::getline(stream, item, ',');) items.push_back(item);
  return items;
}

constexpr CommandGroup kTopologyGroup{"topology", "Show the topology, or generate a topology file"};

class TopologyShowCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kTopologyGroup,
            .name = "show",
            .summary = "Show nodes, shards and slot counts",
            .details = "With --topology, shows the file without contacting a node.",
            .examples =
                "distrikv topology show\n"
                "distrikv topology show --topology topology/india.toml\n",
            .exit_codes = "0 success, 2 usage error or invalid file, 3 cluster unavailable"};
  }

  void declare(Usage& usage) override {
    usage.flag("--plain", plain_, "Print one line per node, for scripts: NAME HTTP RPC ROLES");
  }

  Result<int> run(const GlobalOptions& options) override {
    const auto topology = find_topology(options, options.json || !plain_);
    if (!topology) return topology.error();
    if (options.json) {
      print(Json::parse(http::topology_json(**topology)));
    } else if (plain_) {
      print_plain(**topology);
    } else {
      print_tables(**topology);
    }
    return kOk;
  }

 private:
  bool plain_ = false;
};

class TopologyNewCommand final : public Command {
 public:
  Help help() const override {
    return {.group = &kTopologyGroup,
            .name = "new",
            .summary = "Print a topology file for a new cluster",
            .details =
                "With --hosts, each host is one node. Each shard gets three copies in different zones, and "
                "the nodes take the primaries in turn. With --base, each copy has a node of its own.",
            .examples =
                "distrikv topology new --hosts kv1.example,kv2.example,kv3.example >topology.toml\n"
                "distrikv topology new --shards 8 --replicas 1 --base 127.0.1.1 >big.toml\n",
            .exit_codes = "0 success, 2 usage error",
            .globals = Globals::none};
  }

  void declare(Usage& usage) override {
    Option::exclusive(
        {usage.option("--hosts", "A,B,...", hosts_, "The nodes' host names or addresses").not_empty(),
         usage.option("--base", "ADDRESS", base_, "First of the nodes' consecutive IPv4 addresses")});
    shards_option_ =
        usage.option("--shards", "N", shards_, "Number of shards (default with --hosts: one per host)");
    replicas_option_ =
        usage.option("--replicas", "R", replicas_, "Replicas per shard (default: 2 with --hosts, else 1)");
    usage.option("--name", "NAME", name_, "The cluster's name (default: cluster)");
    usage.choice("--store", store_, {{"lmdb", StoreKind::lmdb}, {"memory", StoreKind::memory}},
                 "Keep data on disk (lmdb, the default) or only in memory");
    usage.choice("--failover", failover_, {{"standard", Failover::standard}, {"fast", Failover::fast}},
                 "How quickly a failed primary is replaced (default: standard)");
    usage
        .option("--zones", "A,B,...", zones_,
                "Spread each shard's nodes, and the keepers, over these zones. With --hosts: the zone of "
                "each host")
        .not_empty();
    usage.option("--min-in-sync", "N", min_in_sync_,
                 "Copies that must be in sync for a write (default: 2 of 3, else 1)");
    usage.flag("--compression", compression_, "Compress values on disk");
  }

  Result<int> run(const GlobalOptions& /*options*/) override {
    auto wanted = nodes_and_shards();
    if (!wanted) return report(wanted.error(), false);
    wanted->store = store_;
    wanted->failover = failover_;
    if (min_in_sync_ != kNotGiven) wanted->min_in_sync = min_in_sync_;
    wanted->compression = compression_;
    wanted->name = name_;
    const auto text = generate_toml(*wanted);
    if (!text) return report(text.error(), false);
    std::fwrite(text->data(), 1, text->size(), stdout);
    return kOk;
  }

 private:
  Result<GenerateOptions> nodes_and_shards() const {
    const std::vector<std::string> zones = comma_separated(zones_);
    if (hosts_.empty()) {
      if (base_.empty() || !shards_option_.is_given())
        return Error{Errc::bad_request, "specify --hosts, or both --base and --shards"};
      return GenerateOptions{.shards = shards_, .replicas = replicas_, .base = base_, .zones = zones};
    }
    auto wanted = options_for_hosts(comma_separated(hosts_));
    if (!wanted) return Error{Errc::bad_request, "--hosts: " + wanted.error().message};
    if (zones.size() > wanted->hosts.size())
      return Error{Errc::bad_request, "--zones: there are more zones than hosts"};
    for (std::size_t i = 0; i < wanted->hosts.size() && !zones.empty(); ++i)
      wanted->hosts[i].zone = zones[i % zones.size()];
    if (shards_option_.is_given()) wanted->shards = shards_;
    if (replicas_option_.is_given()) wanted->replicas = replicas_;
    return wanted;
  }

  Option shards_option_{nullptr};
  Option replicas_option_{nullptr};
  std::string hosts_;
  std::string name_ = GenerateOptions{}.name;
  std::uint32_t shards_ = 0;
  std::uint32_t replicas_ = 1;
  std::string base_;
  StoreKind store_ = StoreKind::lmdb;
  Failover failover_ = Failover::standard;
  std::string zones_;
  static constexpr std::uint32_t kNotGiven = UINT32_MAX;
  std::uint32_t min_in_sync_ = kNotGiven;
  bool compression_ = false;
};

}  // namespace

void add_topology_commands(Commands& commands) { add<TopologyShowCommand, TopologyNewCommand>(commands); }

}  // namespace dkv::cli
