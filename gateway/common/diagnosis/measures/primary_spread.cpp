#include "gateway/common/diagnosis/measures/primary_spread.hpp"

#include <algorithm>
#include <map>
#include <ranges>

#include "gateway/common/diagnosis/findings/heal_findings.hpp"
#include "topology/stand_ins.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMaxDescribedPrimaryMoves = 8;

/// The nodes that could be the shard's primary, the present one first.
std::vector<NodeId> possible_primaries(const ClusterView& view, const ShardInfo& shard,
                                       const std::vector<NodeId>& fit) {
  std::vector<NodeId> nodes{shard.primary};
  const NodeInfo* server = view.server_of(shard.id);
  if (server == nullptr || server->id != shard.primary) return nodes;
  for (const NodeId node : shard.in_sync) {
    const MemberStatus* copy = view.member(node, shard.id);
    if (copy != nullptr && copy->ready && !is_damaged(*copy) && contains(fit, node) &&
        !is_stand_in(shard, node))
      nodes.push_back(node);
  }
  return nodes;
}

/// An assignment of shards to nodes is optimal once no chain of handovers leads from a node to one with at
/// least two primaries fewer (Harvey et al., "Semi-matchings for bipartite graphs and load balancing").
class PrimaryAssignment {
 public:
  explicit PrimaryAssignment(const ClusterView& view) {
    std::vector<NodeId> fit = view.willing_nodes();
    for (const auto& [node, ailments] : find_sick_nodes(view)) std::erase(fit, node);
    for (const ShardInfo& shard : view.topology->shards) {
      // Both are about to change by themselves.
      if (shard.weight == 0 || contains(view.topology->leaving, shard.primary)) continue;
      choices_.push_back({{&shard, shard.primary}, possible_primaries(view, shard, fit)});
      ++counts_[shard.primary];
    }
  }

  /// Takes one shard from the busiest node that can lose one. Each success lowers the sum of the squares of
  /// the counts, so repeated calls end.
  bool improve() {
    auto nodes = std::ranges::to<std::vector>(std::views::keys(counts_));
    std::ranges::stable_sort(nodes, std::greater(), [&](NodeId node) { return counts_[node]; });
    return std::ranges::any_of(nodes, [&](NodeId node) { return relieve(node); });
  }

  std::vector<PrimaryMove> moves() const {
    std::vector<PrimaryMove> all;
    for (const Choice& choice : choices_) {
      if (choice.move.to != choice.move.shard->primary) all.push_back(choice.move);
    }
    return all;
  }

 private:
  struct Choice {
    PrimaryMove move;
    std::vector<NodeId> candidates;
  };

  /// Searches breadth first, so the chain is a shortest one.
  bool relieve(NodeId busy) {
    std::map<NodeId, Choice*> reached_by{{busy, nullptr}};
    std::vector<NodeId> queue{busy};
    for (std::size_t next = 0; next < queue.size(); ++next) {
      NodeId node = queue[next];
      if (counts_[node] + 2 <= counts_[busy]) {
        ++counts_[node];
        --counts_[busy];
        while (node != busy) std::swap(reached_by[node]->move.to, node);
        return true;
      }
      for (Choice& choice : choices_) {
        if (choice.move.to != node) continue;
        for (const NodeId other : choice.candidates) {
          if (reached_by.emplace(other, &choice).second) queue.push_back(other);
        }
      }
    }
    return false;
  }

  std::vector<Choice> choices_;
  std::map<NodeId, std::size_t> counts_;
};

}  // namespace

std::vector<PrimaryMove> primary_moves(const ClusterView& view) {
  PrimaryAssignment assignment(view);
  while (assignment.improve()) {
  }
  return assignment.moves();
}

std::string describe(const ClusterView& view, const std::vector<PrimaryMove>& moves) {
  std::vector<std::string> texts;
  for (const auto& [shard, to] : moves) {
    if (texts.size() == kMaxDescribedPrimaryMoves) {
      texts.push_back(std::to_string(moves.size() - kMaxDescribedPrimaryMoves) + " more");
      break;
    }
    texts.push_back(shard->name + " from " + view.name_of(shard->primary) + " to " + view.name_of(to));
  }
  return list(texts);
}

void add_spread_notice(const ClusterView& view, Diagnosis& diagnosis) {
  if (diagnosis.has_problems() || will_move_a_primary(heal_tasks(view))) return;
  if (const auto moves = primary_moves(view); !moves.empty()) {
    diagnosis.add({.code = FindingCode::primaries_uneven,
                   .what = "The primaries are spread unevenly.",
                   .actions = {{"To hand over " + describe(view, moves) + ", run:",
                                AdvisedCommand::for_cluster({"rebalance"})}}});
  }
}

}  // namespace dkv
