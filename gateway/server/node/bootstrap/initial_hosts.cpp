#include "gateway/server/node/bootstrap/initial_hosts.hpp"

#include <algorithm>
#include <chrono>
#include <memory>
#include <optional>
#include <set>
#include <thread>
#include <utility>
#include <vector>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/server/node/bootstrap/discovery.hpp"
#include "gateway/server/node/bootstrap/founding.hpp"
#include "gateway/server/node/bootstrap/one_node_store.hpp"
#include "gateway/server/node/bootstrap/waiting_ports.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/text/list_text.hpp"
#include "topology/endpoint.hpp"
#include "topology/inner.hpp"
#include "topology/resolver.hpp"

namespace dkv {

namespace {

using FormingClock = std::chrono::steady_clock;

constexpr std::chrono::milliseconds kFormingPause{200};
/// A grown cluster calls its keepers every 100 ms, so this is ample time to hear it.
constexpr std::chrono::seconds kListenBeforeForming{1};
constexpr std::chrono::seconds kRepeatWaitingAfter{60};
constexpr std::chrono::seconds kJoinNameTimeout{2};
constexpr std::size_t kMaxAddressesOfJoinName = 32;

std::string rpc_endpoint_at(const std::string& host, const ServicePorts& ports) {
  return node_addresses(host, {}, ports)->at(1);
}

/// Every address of each --join name, since it may be the name of all nodes.
std::vector<std::string> further_endpoints(const DaemonOptions& options) {
  std::vector<std::string> endpoints;
  for (const std::string& text : options.join) {
    const auto seed = read_endpoint(text);
    auto addresses = resolve_host(seed->host, FormingClock::now() + kJoinNameTimeout).addresses;
    addresses.resize(std::min(addresses.size(), kMaxAddressesOfJoinName));
    for (const std::string& address : addresses)
      endpoints.push_back(to_string(Endpoint{address, seed->port}));
  }
  return endpoints;
}

/// False for a node that has not been part of a cluster yet.
bool is_of_running_cluster(const ReportedTopology& reported) {
  return reported.topology->change != 0 || !reported.founders.empty();
}

std::string peers_of(const Topology& topology) {
  return join(topology.nodes, ",", [](const NodeInfo& node) { return parse_endpoint(node.peer)->host; });
}

/// The option that another forming node has set differently, or nothing.
std::string differing_option(const Topology& theirs, const Topology& ours) {
  const auto differs = [](const std::string& option, const std::string& there, const std::string& here) {
    return there == here ? "" : "has " + option + " " + there + ", but this node has " + here;
  };
  const auto same_ports = [](const NodeInfo& a, const NodeInfo& b) {
    const NodeInfo one = inner_addresses(a);
    const NodeInfo other = inner_addresses(b);
    return std::tie(one.http, one.events, one.peer, one.watch) ==
           std::tie(other.http, other.events, other.peer, other.watch);
  };
  for (const std::string& difference :
       {differs("--cluster-name", theirs.name, ours.name),
        differs("--initial-hosts", peers_of(theirs), peers_of(ours)),
        differs("--initial-shards", std::to_string(theirs.shards.size()), std::to_string(ours.shards.size())),
        differs("--initial-min-in-sync", std::to_string(theirs.min_in_sync),
                std::to_string(ours.min_in_sync))}) {
    if (!difference.empty()) return difference;
  }
  return std::ranges::equal(theirs.nodes, ours.nodes, same_ports) ? ""
                                                                  : "has other port options than this node";
}

class ClusterSearch {
 public:
  ClusterSearch(const TopologySources& sources, GenerateOptions wanted)
      : sources_(sources), options_(sources.options), wanted_(std::move(wanted)) {
    for (GenerateHost& one : wanted_.hosts) {
      if (node_name_for(one.host, wanted_.hosts) != options_.node) {
        others_.push_back(&one);
        continue;
      }
      one.zone = options_.zone;
      if (const auto clients = parse_host(options_.clients)) one.clients = *clients;
    }
  }

  Result<ReportedTopology> run() {
    for (;; std::this_thread::sleep_for(kFormingPause)) {
      std::vector<TopologyAnswer> answers = survey();
      needs_init_ = is_listed() && needs_init(options_);
      auto found = std::ranges::any_of(answers, shows_cluster) ? join(std::move(answers)) : form(answers);
      if (!found || found->topology) return found;
      if (auto opened = open_ports(); !opened) return opened.error();
    }
  }

 private:
  static bool shows_cluster(const TopologyAnswer& answer) {
    return answer.reported && is_of_running_cluster(*answer.reported);
  }

  bool is_listed() const { return others_.size() < wanted_.hosts.size(); }

  /// Why this node forms no cluster. Empty if it may.
  std::string obstacle() const {
    const std::string node = "node " + options_.node;
    if (has_seen_cluster_) return node + " is waiting for a cluster that it saw earlier; see its log";
    if (needs_init_) {
      return node +
             " has an empty data folder and finds no cluster. If the cluster exists, check that the volumes "
             "are mounted, and start its other nodes. To form a new cluster, run on each of "
             "--initial-hosts: " +
             init_command(options_);
    }
    if (!options_.limits.expects_cluster) return {};
    return node +
           " has an empty data folder and finds no cluster, and --existing-cluster forbids forming one. "
           "Check that the volumes are mounted. To form a new cluster, restart the nodes without that "
           "option, and run on each of --initial-hosts: " +
           init_command(options_);
  }

  /// The answers of `others_` come first, in their order.
  std::vector<TopologyAnswer> survey() const {
    std::vector<std::string> endpoints = further_endpoints(options_);
    for (auto other = others_.rbegin(); other != others_.rend(); ++other)
      endpoints.insert(endpoints.begin(), rpc_endpoint_at((*other)->host, wanted_.ports));
    std::vector<TopologyAnswer> answers = ask_each_for_topology(sources_.security, endpoints);
    if (const ReportedTopology caller = ports_ ? ports_->caller() : ReportedTopology{}; caller.topology)
      answers.push_back({"a node that called this one", caller});
    return answers;
  }

  /// No topology: try again.
  Result<ReportedTopology> join(std::vector<TopologyAnswer> answers) {
    std::erase_if(answers, [](const TopologyAnswer& answer) { return !shows_cluster(answer); });
    const auto has_other_name = [&](const TopologyAnswer& answer) {
      return !options_.cluster_name.empty() && answer.reported->topology->name != options_.cluster_name;
    };
    if (!has_seen_cluster_ && !std::ranges::all_of(answers, has_other_name)) {
      if (auto noted = DataFolder::note_seen_cluster(options_.data); !noted) return noted.error();
      has_seen_cluster_ = true;
    }
    if (auto one = check_one_cluster(answers); !one) return one.error();
    const TopologyAnswer& newest = *std::ranges::max_element(answers, {}, [](const TopologyAnswer& answer) {
      return std::pair(answer.reported->topology->version, answer.reported->topology->change != 0);
    });
    const Topology& cluster = *newest.reported->topology;
    if (has_other_name(newest)) {
      return Error{Errc::bad_request, newest.endpoint + " belongs to the cluster " + cluster.name +
                                          ", but this node has --cluster-name " + options_.cluster_name};
    }
    // From a first topology, this node's register could bootstrap another cluster.
    if (cluster.change == 0)
      return wait("waiting for " + newest.endpoint + " to learn its cluster's topology");
    if (auto moved = check_has_moved(cluster, options_.new_hosts); !moved) return moved.error();
    const NodeInfo* self = cluster.find_node(options_.node);
    if (self == nullptr) return add_self(cluster);
    if (!options_.host.empty() && parse_endpoint(self->peer)->host != options_.host && !is_taken_) {
      return Error{Errc::bad_request, "the cluster already has a node " + self->name + ", at " + self->peer +
                                          ". Choose another name with --node, or run: distrikv node move " +
                                          self->name + " --host " + options_.host};
    }
    sources_.say("the cluster " + cluster.name + " is running; rejoining it as node " + self->name);
    return newest.reported;
  }

  Result<ReportedTopology> add_self(const Topology& cluster) {
    ports_.reset();
    // A used folder never adds its node: that node was removed.
    const auto addresses = is_taken_ ? std::vector<std::string>{}
                                     : node_addresses(options_.host, options_.clients, options_.ports);
    if (!addresses) return addresses.error();
    std::vector<std::string> endpoints;
    endpoints.reserve(cluster.nodes.size());
    for (const NodeInfo& node : cluster.nodes) endpoints.push_back(inner_addresses(node).rpc);
    wait("the cluster " + cluster.name + " is running; joining it as node " + options_.node);
    auto joined = join_cluster(sources_.security, std::move(endpoints), options_.node, *addresses,
                               sources_.listen, options_.new_hosts, options_.zone);
    if (joined || joined.error().code == Errc::bad_request || joined.error().code == Errc::in_use)
      return joined;
    return wait(joined.error().message + "; retrying", true);
  }

  /// No topology: try again.
  Result<ReportedTopology> form(const std::vector<TopologyAnswer>& answers) {
    if (has_seen_cluster_) {
      return wait(
          "waiting for the cluster that this node saw earlier; it never forms another. If that cluster "
          "is gone for good, empty " +
              options_.data + ", restart the node, and run: " + init_command(options_),
          true);
    }
    if (options_.limits.expects_cluster || needs_init_) return wait(obstacle(), true);
    bool are_all_empty = true;
    for (std::size_t i = 0; i < others_.size(); ++i) {
      if (answers[i].reported) continue;
      are_all_empty = false;
      wait("waiting for " + others_[i]->host + ": " + answers[i].reported.error().message);
    }
    if (!is_listed())
      return wait("node " + options_.node + " is not in --initial-hosts; waiting for a cluster to join");
    const auto before = offer();
    if (!before) return before.error();
    for (std::size_t i = 0; i < others_.size(); ++i) {
      if (answers[i].reported && !learn_from(*answers[i].reported->topology, **before, *others_[i]))
        are_all_empty = false;
    }
    const auto topology = offer();
    if (!topology) return topology.error();
    const bool has_listened =
        ports_ && offered_id_ == (*topology)->id && FormingClock::now() - opened_at_ >= kListenBeforeForming;
    if (!are_all_empty || !has_listened) return ReportedTopology{};
    for (std::size_t i = 0; i < others_.size(); ++i) {
      if (answers[i].reported->topology->id != (*topology)->id)
        return wait("waiting for " + others_[i]->host + " to agree on the zones and the placement of copies");
    }
    sources_.say("all of --initial-hosts are empty; forming the cluster " + wanted_.name);
    return ReportedTopology{*topology};
  }

  /// Takes what only the node at `host` knows. False if its options differ.
  bool learn_from(const Topology& theirs, const Topology& ours, GenerateHost& host) {
    if (const std::string difference = differing_option(theirs, ours); !difference.empty()) {
      wait("cannot form the cluster: " + host.host + " " + difference, true);
      return false;
    }
    for (const NodeInfo& node : theirs.nodes) {
      if (parse_endpoint(node.peer)->host != host.host) continue;
      std::string clients = parse_endpoint(node.http)->host;
      if (host.zone != node.zone || host.clients != clients) offer_.reset();
      host.zone = node.zone;
      host.clients = std::move(clients);
    }
    return true;
  }

  /// The new cluster, with the zones that are known so far.
  Result<TopologyPtr> offer() {
    if (offer_) return offer_;
    const auto text = generate_toml(wanted_);
    if (!text) return text.error();
    auto topology = parse_topology(*text, "the topology of --initial-hosts");
    if (!topology) return topology.error();
    offer_ = std::make_shared<const Topology>(std::move(*topology));
    return offer_;
  }

  /// Reopens them if what they answer has changed.
  Result<void> open_ports() {
    if (!is_listed()) return {};
    const auto topology = offer();
    if (!topology) return topology.error();
    if (ports_ && offered_id_ == (*topology)->id && offers_to_form_ == obstacle().empty()) return {};
    ports_.reset();
    const NodeInfo& self = *(*topology)->find_node(options_.node);
    const auto address = listen_address(**topology, self, sources_.listen);
    if (!address) return address.error();
    if (auto free = check_addresses(self, *address); !free) return free;
    offered_id_ = (*topology)->id;
    offers_to_form_ = obstacle().empty();
    opened_at_ = FormingClock::now();
    ports_ = std::make_unique<WaitingPorts>(sources_.security, *topology, self.id, *address, obstacle());
    return ports_->open();
  }

  /// Logs each reason once a minute.
  ReportedTopology wait(const std::string& reason, bool is_warning = false) {
    if (const auto now = FormingClock::now(); now - forgot_reasons_at_ >= kRepeatWaitingAfter) {
      reasons_.clear();
      forgot_reasons_at_ = now;
    }
    if (reasons_.insert(reason).second) (is_warning ? sources_.listen.warn : sources_.say)(reason);
    return {};
  }

  const TopologySources& sources_;
  const DaemonOptions& options_;
  GenerateOptions wanted_;
  TopologyPtr offer_;                  // of `wanted_`; null after that has changed
  std::vector<GenerateHost*> others_;  // in `wanted_`: all hosts but this node's
  bool is_taken_ = DataFolder::is_taken(options_.data);
  bool has_seen_cluster_ = DataFolder::has_seen_cluster(options_.data);
  bool needs_init_ = false;  // in this round
  std::unique_ptr<WaitingPorts> ports_;
  std::uint64_t offered_id_ = 0;
  bool offers_to_form_ = false;
  FormingClock::time_point opened_at_;
  std::set<std::string> reasons_;
  FormingClock::time_point forgot_reasons_at_ = FormingClock::now();
};

}  // namespace

Result<ReportedTopology> form_or_join(const TopologySources& sources) {
  DKV_ASSERT(sources.options.initial.has_value());
  return ClusterSearch(sources, *sources.options.initial).run();
}

std::vector<std::string> unknown_listed_endpoints(const DaemonOptions& options, const Topology& known,
                                                  std::vector<std::string> endpoints) {
  if (!options.initial) return {};
  for (const GenerateHost& one : options.initial->hosts)
    endpoints.push_back(rpc_endpoint_at(one.host, options.ports));
  for (const NodeInfo& node : known.nodes) std::erase(endpoints, inner_addresses(node).rpc);
  return endpoints;
}

ReportedTopology ask_initial_hosts(const TopologySources& sources, const Topology& known,
                                   const ClusterIdentity& own) {
  const auto endpoints = unknown_listed_endpoints(sources.options, known, sources.options.join);
  const auto told = ask_for_topology(sources.security, endpoints, own);
  return told && !told->is_other_cluster_than(own) ? *told : ReportedTopology{};
}

Result<void> check_not_apart(const NodeSecurity& security, const DaemonOptions& options,
                             const Topology& known) {
  if (known.nodes.size() != 1) return {};
  for (const auto& [endpoint, reported] :
       ask_each_for_topology(security, unknown_listed_endpoints(options, known))) {
    if (!reported || !is_of_running_cluster(*reported) || reported->topology->id == known.id) continue;
    const Topology& cluster = *reported->topology;
    // A cluster that has shrunk to one node may still list hosts that strangers have now.
    const bool expects_node =
        std::ranges::count(cluster.nodes, known.nodes.front().peer, &NodeInfo::peer) > 0;
    if (!expects_node && !began_as_one_node_store(known)) continue;
    return Error{
        Errc::in_use,
        "the data folder " + options.data + " holds a separate one-node store, but " + endpoint +
            " belongs to the cluster " + cluster.name +
            ". To join that cluster, save the store's keys with `distrikv export --data " +
            quoted_for_shell(options.data) +
            "`, empty the folder, and start the node again. To keep the store, remove that cluster's "
            "hosts from the options"};
  }
  return {};
}

}  // namespace dkv
