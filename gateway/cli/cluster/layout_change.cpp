#include "gateway/cli/cluster/layout_change.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "gateway/admin/layout.hpp"
#include "gateway/cli/cluster/spread_primaries.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/diagnosis/measures/fill_progress.hpp"
#include "gateway/diagnosis/measures/moves.hpp"
#include "messages/compat.hpp"
#include "messages/compat_requests.hpp"
#include "messages/release_number.hpp"
#include "topology/members.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kBetweenQuestions = 200ms;
/// Longer than a node works on a command before it says how far it is.
constexpr std::chrono::milliseconds kLayoutAnswersWithin = 6s;
/// Whoever lives. So a dead node holds up nothing for long.
constexpr std::chrono::milliseconds kStatusAnswersWithin = 2s;

/// The release whose features a form of `enable` turns on. Nothing for other commands.
std::optional<ReleaseNumber> release_enabled_by(rpc::ControlAction action) {
  if (action == rpc::ControlAction::enable_transactions) return kReleaseWithTransactions;
  if (action == rpc::ControlAction::enable_resilience) return kReleaseWithResilience;
  return action == rpc::ControlAction::enable_all ? std::optional(kReleaseWithHistories) : std::nullopt;
}

std::string upgrade_request(const std::string& node, const ReleaseNumber& release) {
  return node + " runs a release before " + to_string(release) + ". Upgrade every node";
}

/// Sends a command to one node until that fails, then to another.
class Sender {
 public:
  explicit Sender(ClientOptions options) : seeds_(options.seeds), client_(std::move(options)) {}

  /// Chooses the node for the next attempt, and returns its topology.
  Result<Topology> prepare(Client& observer, const rpc::Control& command) {
    auto topology = choose_node(observer, compat::subject_node(command), release_enabled_by(command.action));
    if (!topology) return topology;
    has_healing_ = topology->format_8;
    // This node has not seen the earlier steps, and would repeat those that another command has undone.
    if (progress_) {
      if (auto intact = progress_->observe(*topology, command); !intact) return intact.error();
    }
    return topology;
  }

  Result<std::string> send(Client& observer, const rpc::Control& command) {
    if (node_.empty()) {
      if (const auto prepared = prepare(observer, command); !prepared) return prepared.error();
    }
    auto answer = client_.control(node_, command);
    if (answer) return answer;
    const auto release = release_enabled_by(command.action);
    if (release && compat::lacks_request(answer.error()))
      answer = Error{Errc::unavailable, upgrade_request(node_, *release)};
    // An older node would only say that it does not know the command.
    if (rpc::concerns_healing(command.action) && !has_healing_ && compat::lacks_request(answer.error()))
      return Error{Errc::bad_request, "healing is not enabled. Upgrade every node, and run: distrikv enable"};
    if (rpc::concerns_compression(command.action) && compat::lacks_request(answer.error()))
      return Error{Errc::bad_request,
                   "compression needs 0.5.0. Upgrade every node, and run: distrikv enable"};
    if (!compat::step_in_progress(answer.error())) {
      ++failures_[std::exchange(node_, {})];
    } else if (const auto topology = observer.whole_topology_of(node_)) {
      if (!progress_) progress_.emplace();
      std::ignore = progress_->observe(*topology, command);  // this node reports it in its next answer
    }
    return answer;
  }

  bool is_running(const std::string& node) const { return running_.contains(node); }
  /// Whether every node is older than the release that the command enables.
  bool are_all_older() const { return are_all_older_; }

 private:
  /// Sets node_ and returns its topology. Prefers nodes that reach the keepers, have not failed this command,
  /// are not its subject and are up to date, in that order. A node before `release` would enable only the
  /// features that it knows, and report success. So it is chosen only if no node has been upgraded.
  Result<Topology> choose_node(Client& observer, const std::string& subject,
                               const std::optional<ReleaseNumber>& release) {
    const auto topology = observer.topology();
    if (!topology) return topology.error();
    std::vector<std::string> endpoints;
    for (const NodeInfo& node : (*topology)->nodes) endpoints.push_back(node.rpc);
    auto statuses = observer.status(endpoints);
    if (const auto admitted = check_admitted(statuses); !admitted) return admitted.error();
    const auto is_usable = [](const Result<NodeStatus>& status) { return status && !status->isolated; };
    if (std::none_of(statuses.begin(), statuses.end(), is_usable)) {  // the topology's addresses may be old
      endpoints.insert(endpoints.end(), seeds_.begin(), seeds_.end());
      for (auto& status : observer.status(seeds_)) statuses.push_back(std::move(status));
    }
    const auto is_older = [&](const Result<NodeStatus>& status) {
      return release && status && !runs_at_least(*status, *release);
    };
    are_all_older_ = std::ranges::all_of(statuses, is_older);
    Error why{Errc::unavailable, "no node is reachable"};
    std::multimap<std::tuple<bool, unsigned, bool, std::uint64_t>, std::string> ranked;
    for (std::size_t i = 0; i < endpoints.size(); ++i) {
      if (!statuses[i]) continue;
      if (release && is_older(statuses[i]) && !are_all_older_) {
        why.message = upgrade_request(statuses[i]->node, *release);
        continue;
      }
      if (i < (*topology)->nodes.size()) running_.insert(statuses[i]->node);
      const unsigned failures = failures_.contains(endpoints[i]) ? failures_.at(endpoints[i]) : 0;
      ranked.emplace(std::tuple(statuses[i]->isolated, failures, statuses[i]->node == subject,
                                UINT64_MAX - statuses[i]->topology_version),
                     endpoints[i]);
    }
    for (const auto& [rank, endpoint] : ranked) {
      auto known = observer.whole_topology_of(endpoint);
      if (known && known->id == (*topology)->id) {
        node_ = endpoint;
        // So that nodes which have joined are candidates next time.
        if (known->version > (*topology)->version) std::ignore = observer.topology_of(endpoint);
        return known;
      }
      if (!known && compat::lacks_request(known.error()))
        why.message = "the reachable nodes run an older release; upgrade them first";
    }
    return why;
  }

  std::vector<std::string> seeds_;
  Client client_;
  std::string node_;                          // empty: none yet
  std::map<std::string, unsigned> failures_;  // by endpoint
  std::optional<CommandProgress> progress_;   // once the command is under way
  std::set<std::string> running_;             // at their registered addresses
  bool has_healing_ = false;
  bool are_all_older_ = false;
};

/// What may hold up a command until an operator acts: a full disk, for example, or a shard that is lost.
std::vector<std::string> obstacles_in(const ClusterView& view) {
  std::vector<std::string> obstacles;
  for (const ShardInfo& shard : view.topology->shards) {
    if (view.server_of(shard.id) == nullptr) {
      if (!view.answers_at(shard.primary))
        obstacles.push_back("shard " + shard.name + " is unavailable: see distrikv status");
      continue;
    }
    for (const NodeInfo& node : view.topology->nodes) {
      const MemberStatus* copy = view.member(node.id, shard.id);
      if (copy != nullptr && !copy->problem.empty())
        obstacles.push_back("shard " + shard.name + " on " + node.name + ": " + copy->problem);
    }
  }
  return obstacles;
}

std::vector<std::string> fills_in(const ClusterView& view) {
  std::vector<std::string> fills;
  for (const ShardInfo& shard : view.topology->shards) {
    for (const NodeId node : shard.replicas) {
      if (const auto fill = fill_progress(view, shard, node); fill && !has_current_copy(shard, node))
        fills.push_back("shard " + shard.name + " on " + view.name_of(node) + ": " + describe(*fill));
    }
  }
  return fills;
}

/// A removal waits for the other copies of the node's shards, unless their nodes are being removed too.
bool holds_up_removal(const ClusterView& view, NodeId other, const rpc::Control& command) {
  const Topology& topology = *view.topology;
  const NodeInfo* leaving = topology.find_node(command.node);
  if (command.action != rpc::ControlAction::remove_node || leaving == nullptr || other == leaving->id ||
      view.answers_at(other) || contains(topology.leaving, other))
    return false;
  return std::any_of(topology.shards.begin(), topology.shards.end(), [&](const ShardInfo& shard) {
    return is_member(shard, leaving->id) && is_member(shard, other) && pair_of(shard, other) == nullptr;
  });
}

/// How far slots are that are on their way, how long it will take by what has come since the last call, and
/// who does not answer.
class LayoutProgress {
 public:
  std::string look(Observer& observer, const rpc::Control& command) {
    const auto view = look_at_cluster(observer, StatusDetail::usage);
    if (!view) return {};
    const auto now = std::chrono::steady_clock::now();
    std::string text;
    const auto say = [&](const std::string& what) { text += (text.empty() ? "" : "; ") + what; };
    const auto moves = rpc::concerns_slots(command.action) ? moves_of(*view) : std::vector<Move>();
    for (const Move& move : moves) {
      if (move.taker == nullptr && move.awaits.empty()) continue;
      say(describe(move));
      if (move.taker == nullptr) continue;
      Seen& before = seen_[{move.from->id, move.to->id}];
      const double seconds = std::chrono::duration<double>(now - before.at).count();
      const double came =
          static_cast<double>(move.taker->copied_records) - static_cast<double>(before.records);
      const auto to_come = static_cast<double>(compat::records_to_migrate(*move.taker));
      if (before.records > 0 && came > 0 && to_come > 0)
        text += ", " + std::to_string(std::lround(to_come * seconds / came)) + " s left";
      before = {move.taker->copied_records, now};
    }
    for (const std::string& fill : fills_in(*view)) say(fill);
    for (const std::string& obstacle : obstacles_in(*view)) say(obstacle);
    if (const auto silent = view->silent_nodes(); !silent.empty())
      say(list(silent) + (silent.size() == 1 ? " is unreachable" : " are unreachable"));
    for (const NodeInfo& node : view->topology->nodes) {
      if (holds_up_removal(*view, node.id, command))
        say("if " + node.name + " is permanently lost, also run: distrikv node remove " + node.name);
    }
    return text;
  }

 private:
  struct Seen {
    std::uint64_t records = 0;
    std::chrono::steady_clock::time_point at;
  };
  std::map<std::pair<ShardId, ShardId>, Seen> seen_;
};

/// New keepers vote only once they have been admitted. Until then the cluster may have no majority.
void await_keepers(Observer& observer, std::chrono::milliseconds patience) {
  for (const Wait wait("the keepers", patience); wait.has_time(); wait.pause(kBetweenQuestions)) {
    if (const auto view = look_at_cluster(observer); view && view->has_register_majority()) return;
  }
}

/// Prints progress to stderr. The timeout applies only while no node accepts the command.
class ClusterLayoutChannel final : public admin::LayoutChannel {
 public:
  ClusterLayoutChannel(const ClientOptions& options, std::chrono::milliseconds patience)
      : options_(options),
        patience_(patience),
        observer_(with_deadline(options, kStatusAnswersWithin)),
        sender_(with_deadline(options, kLayoutAnswersWithin)),
        wait_("the change", patience) {}

  Result<Topology> topology(const rpc::Control& command) override {
    return sender_.prepare(observer_, command);
  }
  bool is_running(const std::string& node) override { return sender_.is_running(node); }
  Result<std::string> send(const rpc::Control& command) override { return sender_.send(observer_, command); }

  bool await_retry(const rpc::Control& command, const Error& why) override {
    const auto step = compat::step_in_progress(why);
    // The timeout runs from the first failure, because waiting for one dead node can use all of it.
    if (!std::exchange(is_failing_, !step)) wait_.restart();
    if (!step) return wait_.try_pause(kBetweenQuestions);
    print_if_new(*step, last_step_);
    print_if_new(progress_.look(observer_, command), last_progress_);
    wait_.pause(kBetweenQuestions);
    return true;
  }

  Result<std::string> finish(const rpc::Control& command, std::string answer) override {
    if (command.action == rpc::ControlAction::give_keepers && !command.only_tells)
      await_keepers(observer_, patience_);
    if (command.action != rpc::ControlAction::rebalance) return answer;
    return spread_primaries(options_, command.only_tells, answer);
  }

  bool are_all_nodes_older() const { return sender_.are_all_older(); }

 private:
  static void print_if_new(std::string text, std::string& last) {
    if (text.empty() || text == last) return;
    print_escaped(text, stderr);
    last = std::move(text);
  }

  ClientOptions options_;
  std::chrono::milliseconds patience_;
  Observer observer_;
  Sender sender_;
  Wait wait_;
  LayoutProgress progress_;
  bool is_failing_ = false;
  std::string last_step_;
  std::string last_progress_;
};

}  // namespace

Result<admin::Outcome> change_layout(const GlobalOptions& options, const rpc::Control& command) {
  const auto made = client_options(options);
  if (!made) return made.error();
  ClusterLayoutChannel channel(*made, options.timeout.value_or(kDefaultTimeout));
  auto outcome = admin::change_layout(channel, command);
  if (const auto release = release_enabled_by(command.action);
      outcome && release && channel.are_all_nodes_older()) {
    outcome->warnings.push_back({"nodes_outdated", "every node runs a release before " + to_string(*release) +
                                                       ", whose features stay off"});
  }
  return outcome;
}

Result<std::string> run_layout_command(const GlobalOptions& options, const rpc::Control& command) {
  const auto outcome = change_layout(options, command);
  if (!outcome) return outcome.error();
  return print_remarks(*outcome);
}

}  // namespace dkv::cli
