#include "actors/member/copy_survey.hpp"

#include <algorithm>

#include "topology/members.hpp"

namespace dkv {

namespace {
bool claims_role(const peer::CopyState& state) {
  return state.part == peer::CopyPart::leads || state.part == peer::CopyPart::opening;
}
}  // namespace

bool has_up_to(Seq upto, const std::vector<EpochRange>& log, const std::vector<EpochRange>& other) {
  return has_unique_events(other, log, upto) != Truth::yes;
}

void CopySurvey::take(NodeId node, peer::CopyState state) {
  if (state.request == request_) said_[node] = std::move(state);
}

void CopySurvey::forget_role_of(NodeId node) {
  if (has_told(node) && claims_role(said_.at(node))) said_.erase(node);
}

Epoch CopySurvey::newest_epoch() const {
  Epoch newest = head_of(own_).epoch;
  for (const auto& [node, state] : said_) newest = std::max(newest, head_of(state.epochs).epoch);
  return newest;
}

/// The heads say which copy is later, and has_up_to() what this one lacks. The latter alone would block an
/// election, because any failover can leave uncommitted events on an earlier copy.
bool CopySurvey::allows(const peer::CopyState& other, Standing standing, Epoch newest) const {
  const Position own = head_of(own_);
  const Position head = head_of(other.epochs);
  if (claims_role(other)) return false;
  if (standing == Standing::reaching) return head <= own;
  // The newest epoch was given to this copy, which had all that was committed. What others have beyond that
  // is of before, unless that epoch did begin.
  if (standing == Standing::named)
    return (head <= own || head.epoch < newest) && has_up_to(other.commit, own_, other.epochs);
  // Where a later primary went on, what nobody knows to be committed was not.
  return head <= own && has_up_to(own.epoch > head.epoch ? other.commit : head.seq, own_, other.epochs);
}

bool CopySurvey::allows(const std::vector<NodeId>& others, Standing standing, Epoch newest,
                        bool passes_over_silent) const {
  if (own_.empty()) return false;  // its log has not told yet
  return std::all_of(others.begin(), others.end(), [&](NodeId node) {
    const auto said = said_.find(node);
    return said == said_.end() ? passes_over_silent : allows(said->second, standing, newest);
  });
}

bool CopySurvey::is_surpassed(const std::vector<NodeId>& others, const std::vector<NodeId>& named) const {
  bool any = false;
  for (const NodeId node : others) {
    const auto said = said_.find(node);
    if (said == said_.end()) return false;
    const std::vector<EpochRange>& epochs = said->second.epochs;
    // A snapshot cannot finish without a primary. An unreadable copy has no epochs, and may have more (D6).
    if (said->second.part == peer::CopyPart::partial && !epochs.empty()) continue;
    if (said->second.part != peer::CopyPart::follows) return false;
    any = any || (!contains(named, node) && head_of(epochs) > head_of(own_) &&
                  has_up_to(head_of(own_).seq, epochs, own_));
  }
  return any;
}

std::vector<NodeId> CopySurvey::longer_copies(Epoch newest) const {
  std::vector<NodeId> nodes;
  for (const auto& [node, other] : said_) {
    const Position head = head_of(other.epochs);
    if (other.part == peer::CopyPart::follows && head.epoch == newest && head > head_of(own_) &&
        !own_.empty() && has_unique_events(own_, other.epochs) == Truth::no)
      nodes.push_back(node);
  }
  return nodes;
}

bool CopySurvey::has_lost_events() const {
  return std::ranges::any_of(said_, [&](const auto& said) { return said.second.commit > head_of(own_).seq; });
}

}  // namespace dkv
