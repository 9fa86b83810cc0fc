#include "gateway/server/node/bootstrap/first_topology.hpp"

#include <algorithm>
#include <memory>
#include <utility>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "gateway/server/node/bootstrap/discovery.hpp"
#include "gateway/server/node/bootstrap/exposure.hpp"
#include "gateway/server/node/bootstrap/founding.hpp"
#include "gateway/server/node/bootstrap/initial_hosts.hpp"
#include "gateway/server/node/bootstrap/new_clients.hpp"
#include "gateway/server/node/bootstrap/old_node_guard.hpp"
#include "gateway/server/node/bootstrap/one_node_store.hpp"
#include "gateway/server/node/bootstrap/registered_host.hpp"
#include "gateway/text/escaping.hpp"
#include "topology/endpoint.hpp"
#include "topology/toml.hpp"

namespace dkv {

namespace {

Result<TopologyPtr> from_file(const TopologySources& sources) {
  if (sources.options.topology.empty())
    return Error{Errc::bad_request,
                 "specify --topology FILE, or --join HOST:PORT of a running node. For a new one-node store, "
                 "omit --node"};
  auto file = load_topology(sources.options.topology);
  if (!file) return file.error();
  return std::make_shared<const Topology>(std::move(*file));
}

Error other_cluster(const TopologySources& sources) {
  return {Errc::in_use,
          "the data folder " + sources.options.data +
              " belongs to another cluster, not to that of the --join nodes; nothing was changed. "
              "To join that cluster, use an empty folder"};
}

/// For a folder that knows no changed cluster, or none at all in the case of --join.
Result<ReportedTopology> from_options(const TopologySources& sources, const SavedState& saved) {
  if (sources.options.initial) return form_or_join(sources);
  if (!sources.options.join.empty()) {
    // A used folder never adds its node: that node was removed, or belongs to another cluster.
    if (sources.options.host.empty() || DataFolder::is_taken(sources.options.data)) {
      auto joined = join_cluster(sources.security, sources.options.join, sources.options.node, {},
                                 sources.listen, sources.options.new_hosts);
      if (joined && saved.rejects(*joined)) return other_cluster(sources);
      return joined;
    }
    const auto addresses =
        node_addresses(sources.options.host, sources.options.clients, sources.options.ports);
    if (!addresses) return addresses.error();
    return join_cluster(sources.security, sources.options.join, sources.options.node, *addresses,
                        sources.listen, sources.options.new_hosts, sources.options.zone);
  }
  const bool is_alone = sources.options.topology.empty() && sources.options.node == kOneNodeName;
  auto file = is_alone ? one_node_store(sources, saved.accepted) : from_file(sources);
  if (!file) return file.error();
  if ((*file)->find_node(sources.options.node) == nullptr) {
    Error unknown = unknown_node(sources.options.topology, **file, sources.options.node);
    unknown.message += ". To add a node, use --join and --host, or give every node --initial-hosts";
    return unknown;
  }
  // A single node needs nobody's consent to bootstrap a cluster.
  if (saved.accepted || (*file)->nodes.size() > 1) return ReportedTopology{*file};
  const auto address = listen_address(**file, (*file)->nodes.front(), sources.listen);
  if (!address) return address.error();
  const ReportedTopology grown = listen_for_cluster(sources.security, *file, *address);
  if (!grown.topology || saved.rejects(grown)) return ReportedTopology{*file};
  sources.say(is_alone
                  ? "this store has grown into a cluster; rejoining it"
                  : "the cluster has grown since " + sources.options.topology + " was written; rejoining it");
  return grown;
}

/// The topology to restart from if no other node answers. Null: the options decide.
TopologyPtr restart_point(const TopologySources& sources, const SavedState& saved) {
  if (saved.chosen || !saved.accepted) return saved.chosen;
  if (!sources.options.join.empty() || sources.options.initial) return saved.accepted;
  if (!saved.accepted->is_changed()) return nullptr;
  // The file is the safer start, since `accepted` may never be chosen.
  const auto file = from_file(sources);
  return file && (*file)->id == saved.accepted->id && (*file)->find_node(sources.options.node) != nullptr
             ? *file
             : saved.accepted;
}

/// If the file describes another cluster, returns the file's topology.
Result<ReportedTopology> brought_up_to_date(const TopologyPtr& known, const TopologySources& sources,
                                            const SavedState& saved) {
  const bool has_seeds = !sources.options.join.empty() && !sources.options.initial;
  if (const auto file = from_file(sources); file && !has_seeds) {
    if ((*file)->id != known->id) return ReportedTopology{*file};
    sources.say("ignoring " + sources.options.topology +
                ": the cluster's layout has changed since it was created");
  }
  if (!sources.options.new_hosts.empty()) return ReportedTopology{known};  // see follow_moved_nodes()
  const ClusterIdentity own = saved.identity(known->id);
  ReportedTopology told;
  if (has_seeds) {
    const auto asked = ask_for_topology(sources.security, sources.options.join, own);
    if (asked) told = *asked;
    if (!asked) sources.say(asked.error().message + ": starting from the saved topology");
  }
  if (told.is_other_site_of(own)) {
    sources.listen.warn(
        "ignoring --join: those nodes are a copy of this cluster, or its original. Only if this "
        "node has missed a change of addresses, restart it with --new-hosts " +
        new_hosts_of(*told.topology));
    told = {};
  }
  // A node that was wiped may be running a second cluster from the original file. It will be called back.
  if (told.topology && told.topology->id == known->id && told.topology->layout == 0 && known->layout != 0)
    told = {};
  const bool has_joined_stranger = told.topology && saved.rejects(told);
  if (!told.topology || has_joined_stranger)
    told = ask_other_nodes(sources.security, *known, sources.options.node, own);
  if (!told.topology && sources.options.initial) told = ask_initial_hosts(sources, *known, own);
  if (told.topology && saved.rejects(told)) told = {};
  if (has_joined_stranger) {
    if (!told.topology) return other_cluster(sources);
    sources.listen.warn("ignoring --join: those nodes belong to another cluster");
  }
  return told.topology && told.topology->version >= known->version ? told : ReportedTopology{known};
}

/// Takes the site of the nodes that have moved already. `known` may be the topology file's, which has
/// priority within one site.
Result<ReportedTopology> follow_moved_nodes(const ReportedTopology& known, bool is_file,
                                            const TopologySources& sources, SavedState& saved) {
  const DaemonOptions& options = sources.options;
  const auto moved = with_new_hosts(known.topology, options.new_hosts);
  if (!moved) return moved.error();
  const ReportedTopology told =
      ask_moved_nodes(sources.security, **moved, options.node, saved.identity(known.topology->id),
                      options.new_hosts, options.join);
  if (!told.topology || told.identity().is_blank()) return known;
  const bool is_same_site = std::exchange(saved.site, told.topology->site) == told.topology->site;
  return (is_file && is_same_site) || told.topology->version < known.topology->version ? known : told;
}

/// R30 applies before the node calls a saved address, and again to what it has learned. Sets `saved.site` to
/// the site that the node starts at.
Result<ReportedTopology> find_cluster(const TopologySources& sources, SavedState& saved) {
  if (sources.discovered.topology) return sources.discovered;
  if (saved.newest()) saved.site = site_after(sources.options.new_hosts, *saved.newest(), saved.site);
  const TopologyPtr known = restart_point(sources, saved);
  auto found = known ? await_registered_host(sources, {known}, saved.identity(known->id))
                     : from_options(sources, saved);
  if (found && known && found->topology == known) found = brought_up_to_date(known, sources, saved);
  if (!found || !saved.newest() || saved.newest()->id != found->topology->id) return found;
  if (!sources.options.new_hosts.empty()) found = follow_moved_nodes(*found, !known, sources, saved);
  if (!found || !saved.accepted) return found;
  return await_registered_host(sources, *found, saved.identity(found->topology->id));
}

Result<TopologyPtr> apply_new_hosts(const TopologyPtr& topology, const TopologySources& sources) {
  for (const auto& [node, host] : sources.options.new_hosts) {
    if (topology->find_node(node) == nullptr)
      sources.listen.warn("--new-hosts: " + unknown_node("the cluster", *topology, node).message);
  }
  auto moved = with_new_hosts(topology, sources.options.new_hosts);
  if (moved && !sources.options.new_hosts.empty()) {
    sources.listen.warn(std::string("--new-hosts overrides the registered addresses. ") +
                        (topology->is_changed() || sources.options.initial || !sources.options.join.empty()
                             ? "Remove the option once the cluster is healthy"
                             : "Write them into the topology file, and remove the option"));
  }
  return moved;
}

/// The register keeps no site.
TopologyPtr without_site(const Topology& topology) {
  auto plain = std::make_shared<Topology>(topology);
  plain->site = 0;
  return plain;
}

/// For a node that cannot listen. A rollback to before its move looks like a move back.
Error with_advice_on_move(Error error, const NodeInfo& self, const SavedState& saved,
                          const DaemonOptions& options) {
  const NodeInfo* before = saved.newest() ? saved.newest()->find_node(self.id) : nullptr;
  if (before == nullptr || !options.new_hosts.empty()) return error;
  const std::string host = registered_host_of(*before);
  if (host == registered_host_of(self)) return error;
  error.message += ". The cluster no longer has this node at " + host +
                   ". If nobody has moved it, other machines were rolled back, and it may have writes that "
                   "they lack. Then register it again, and start it: distrikv node move " +
                   self.name + " --host " + host;
  return error;
}

void warn_of_ignored_host(const NodeInfo& self, const TopologySources& sources) {
  const auto host = parse_host(sources.options.host);
  if (!host || registered_host_of(self) == *host) return;
  sources.listen.warn("node " + self.name + " is registered at " + self.peer +
                      ", and --host does not change that. To move it, run: distrikv node move " + self.name +
                      " --host " + *host +
                      ". If the cluster is down because its addresses changed, use --new-hosts");
}

void warn_of_ignored_options(const Topology& topology, const NodeInfo& self, const TopologySources& sources) {
  const std::string endpoints[] = {self.http, self.rpc, self.events, self.peer, self.watch};
  for (std::size_t i = 0; i < kPortNames.size(); ++i) {
    const std::uint16_t wanted = sources.options.ports[i];
    if (wanted == 0 || wanted == parse_endpoint(endpoints[i])->port) continue;
    sources.listen.warn(std::string("ignoring --") + kPortNames[i] + "-port: the topology gives node " +
                        self.name + " the endpoint " + endpoints[i] +
                        ". To change it, see distrikv node move --help");
  }
  if (!sources.options.cluster_name.empty() && sources.options.cluster_name != topology.name) {
    sources.listen.warn("ignoring --cluster-name " + sources.options.cluster_name +
                        ": the data folder belongs to the cluster " + topology.name);
  }
  if (sources.options.initial && topology.nodes.size() == 1 && began_as_one_node_store(topology)) {
    sources.listen.warn(
        "--initial-hosts forms no new cluster: the data folder holds a one-node store at " +
        registered_host_of(self) +
        ". Other nodes can join it only at that address. To form a new cluster, stop this node, save its "
        "keys with `distrikv export --data " +
        quoted_for_shell(sources.options.data) +
        "`, empty the folder, and run: " + init_command(sources.options));
  }
}

}  // namespace

Result<FirstTopology> first_topology(const TopologySources& sources) {
  auto saved = read_saved_state(sources.options.data);
  if (!saved) return saved.error();
  const auto found = find_cluster(sources, *saved);
  if (!found) return found.error();
  const auto moved = apply_new_hosts(found->topology, sources);
  if (!moved) return moved.error();
  FirstTopology first{without_site(**moved)};
  const Topology& topology = *first.topology;
  if (auto ours = DataFolder::check(sources.options.data, sources.options.node, topology.id); !ours)
    return ours.error();
  const NodeInfo* self = topology.find_node(sources.options.node);
  const bool has_other_id = self != nullptr && saved->node && *saved->node != self->id;
  // A folder that never took part has only guessed its id from the file.
  first.starts_empty =
      (sources.discovered.topology && has_split_from(*saved, *found)) || (has_other_id && !saved->accepted);
  first.identity = saved->identity(topology.id);
  if (first.starts_empty || first.identity.is_blank()) first.identity = {{}, lineage_of(**moved)};
  first.identity.add_founders(found->founders);
  first.is_removed = self == nullptr || (has_other_id && !first.starts_empty);
  if (!first.starts_empty && saved->accepted && saved->accepted->layout != 0 &&
      saved->accepted->version > topology.version) {
    const auto accepted = with_new_hosts(saved->accepted, sources.options.new_hosts);
    if (!accepted) return accepted.error();
    first.accepted = *accepted;
  }
  if (first.is_removed) return first;
  if (auto member = check_not_apart(sources.security, sources.options, topology); !member)
    return member.error();
  warn_of_ignored_host(*self, sources);
  warn_of_ignored_options(topology, *self, sources);
  const auto address = await_listen_address(sources, topology);
  if (!address && sources.listen.is_confined) return address.error();  // it has no other machines
  if (!address) return with_advice_on_move(address.error(), *self, *saved, sources.options);
  if (auto alone = check_no_twin(sources, topology, *address, first.identity); !alone) return alone.error();
  // A copy would lead HTTP clients to every node that --new-hosts leaves out. Without a new site, it would
  // even join them.
  const auto is_left_out = [&](const NodeInfo& node) {
    return !sources.options.new_hosts.contains(node.name);
  };
  if (!is_left_out(*self) && std::ranges::any_of(topology.nodes, is_left_out)) {
    const bool is_saved = saved->newest() && saved->newest()->find_node(self->name) != nullptr;
    const TopologyPtr& before = is_saved ? saved->newest() : found->topology;
    if (auto alone = check_no_twin(sources, *before, *address, first.identity); !alone) return alone.error();
  }
  first.address = *address;
  if (saved->newest()) warn_of_kept_addresses(*saved->newest(), topology, sources);
  const Topology& newest = saved->newest() && !topology.format_9 ? *saved->newest() : topology;
  const bool is_from_old_release = saved->newest() && !has_exposure_record(sources.options.data);
  if (newest.change != 0 && (!newest.format_9 || is_from_old_release))
    OldNodeGuard(
        sources.security, self->name, [&] { return first.topology; }, sources.listen.warn)
        .await_stop();
  return first;
}

}  // namespace dkv
