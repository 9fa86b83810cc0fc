#include "gateway/cli/cluster/layout_change.hpp"

#include <algorithm>
#include <chrono>
#include <cmath>
#include <cstdio>
#include <map>
#include <optional>
#include <set>
#include <tuple>

#include "gateway/cli/cluster/spread_primaries.hpp"
#include "gateway/cli/command_session.hpp"
#include "gateway/cli/console.hpp"
#include "gateway/cli/outcome_view.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/admin/layout.hpp"
#include "gateway/common/diagnosis/measures/fill_progress.hpp"
#include "gateway/common/diagnosis/measures/moves.hpp"
#include "messages/compat.hpp"
#include "messages/text/list_text.hpp"
#include "messages/try.hpp"
#include "topology/members.hpp"
#include "topology/plan/plan.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

using namespace std::chrono_literals;

constexpr std::chrono::milliseconds kBetweenQuestions = 200ms;
/// A dead node delays each round of questions by this much.
constexpr std::chrono::milliseconds kStatusAnswersWithin = 2s;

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
    const auto say = [&](const std::string& what) { join_to(text, "; ", what); };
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

/// Sends a command to one node until that fails, then to another. Prints progress to stderr. The timeout
/// applies only while no node accepts the command.
class ClusterLayoutChannel final : public admin::LayoutChannel {
 public:
  ClusterLayoutChannel(const ClientOptions& options, std::chrono::milliseconds patience)
      : options_(options),
        patience_(patience),
        session_(options, kStatusAnswersWithin),
        wait_("the change", patience) {}

  /// Chooses the node for the next attempt, and returns its topology.
  Result<Topology> topology(const rpc::Control& command) override {
    DKV_TRY(Topology known, choose_node(command));
    // This node has not seen the earlier steps, and would repeat those that another command has undone.
    if (steps_) {
      if (auto intact = steps_->observe(known, command); !intact) return intact.error();
    }
    return known;
  }

  bool is_running(const std::string& node) override { return running_.contains(node); }

  Result<std::string> send(const rpc::Control& command) override {
    if (node_.empty()) {
      if (const auto chosen = topology(command); !chosen) return chosen.error();
    }
    auto answer = session_.send(node_, command);
    if (answer) return answer;
    if (!compat::step_in_progress(answer.error())) {
      node_.clear();
    } else if (const auto known = session_.observer().whole_topology_of(node_)) {
      if (!steps_) steps_.emplace();
      std::ignore = steps_->observe(*known, command);  // this node reports it in its next answer
    }
    return answer;
  }

  bool await_retry(const rpc::Control& command, const Error& why) override {
    const auto step = compat::step_in_progress(why);
    // The timeout runs from the first failure, because waiting for one dead node can use all of it.
    if (!std::exchange(is_failing_, !step)) wait_.restart();
    if (!step) return wait_.try_pause(kBetweenQuestions);
    print_if_new(*step, last_step_);
    print_if_new(progress_.look(session_.observer(), command), last_progress_);
    wait_.pause(kBetweenQuestions);
    return true;
  }

  Result<std::string> finish(const rpc::Control& command, std::string answer) override {
    if (command.action == rpc::ControlAction::give_keepers && !command.only_tells)
      await_keepers(session_.observer(), patience_);
    if (command.action != rpc::ControlAction::rebalance) return answer;
    return spread_primaries(options_, command.only_tells, answer);
  }

 private:
  /// Sets node_ and returns its topology.
  Result<Topology> choose_node(const rpc::Control& command) {
    Observer& observer = session_.observer();
    DKV_TRY(const TopologyPtr cluster, observer.topology());
    DKV_TRY(auto nodes, session_.ask(*cluster, options_.seeds));
    Error why{Errc::unavailable, "no node is reachable"};
    for (const AskedNode& node : nodes) {
      if (node.status && !node.is_seed) running_.insert(node.status->node);
    }
    for (const AskedNode& node : session_.rank(std::move(nodes), compat::subject_node(command))) {
      auto known = observer.whole_topology_of(node.endpoint);
      if (known && known->id == cluster->id) {
        node_ = node.endpoint;
        // So that nodes which have joined are candidates next time.
        if (known->version > cluster->version) std::ignore = observer.topology_of(node_);
        return known;
      }
      if (!known && known.error().code == Errc::bad_request) why = known.error();
    }
    return why;
  }

  static void print_if_new(std::string text, std::string& last) {
    if (text.empty() || text == last) return;
    print_escaped(text, stderr);
    last = std::move(text);
  }

  ClientOptions options_;
  std::chrono::milliseconds patience_;
  CommandSession session_;
  std::string node_;                      // its endpoint; empty: none yet
  std::optional<CommandProgress> steps_;  // once the command is under way
  std::set<std::string> running_;         // at their registered addresses
  Wait wait_;
  LayoutProgress progress_;
  bool is_failing_ = false;
  std::string last_step_;
  std::string last_progress_;
};

}  // namespace

Result<admin::Outcome> change_layout(const GlobalOptions& options, const rpc::Control& command,
                                     bool allows_fewer_copies) {
  DKV_TRY(const ClientOptions connection, client_options(options));
  ClusterLayoutChannel channel(connection, options.timeout.value_or(kDefaultTimeout));
  return admin::change_layout(channel, command, allows_fewer_copies);
}

Result<std::string> run_layout_command(const GlobalOptions& options, const rpc::Control& command) {
  DKV_TRY(const admin::Outcome outcome, change_layout(options, command));
  return print_remarks(outcome);
}

}  // namespace dkv::cli
