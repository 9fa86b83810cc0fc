#include "actors/keeper/address_update.hpp"

#include <algorithm>

namespace dkv {

bool AddressUpdate::is_needed() const {
  if (is_proposed_ || !learner_.is_ready()) return false;
  const TopologyPtr& known = learner_.known().topology;
  return known->layout != 0 && learner_.with_addresses() != known;
}

void AddressUpdate::ask_nodes(Effects& out) const {
  if (!is_needed()) return;
  for (const NodeInfo& node : learner_.known().topology->nodes) {
    if (!answered_.contains(node.id))
      out.send(keeper_at(node.id), peer::RegisterRecall{options_.process, learner_.known().ballot});
  }
}

std::optional<TopologyChange> AddressUpdate::on_answer(NodeId node) {
  if (!is_needed()) return std::nullopt;
  answered_.insert(node);
  const TopologyPtr moved = learner_.with_addresses();
  if (!std::ranges::all_of(moved->nodes, [&](const NodeInfo& one) { return answered_.contains(one.id); }))
    return std::nullopt;
  is_proposed_ = true;
  return TopologyChange{
      random_.next() | 1, {}, 0, LayoutEdit{moved->layout, moved->nodes, {}, moved->leaving}};
}

}  // namespace dkv
