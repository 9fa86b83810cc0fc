// The member's part that does what operators ask for: hand-overs and forced promotions.
#include <algorithm>

#include "actors/member/member_actor.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// A replica that lags cannot be waited for with all writers stopped.
constexpr Duration kHandOverPatience = 5s;
}  // namespace

void MemberActor::report(const Wish& wish, Errc code, std::string text, Effects& out) const {
  out.send(wish.asker, ControlReport{wish.token, code, std::move(text)});
}

bool MemberActor::handle(HandOver& message, const Address& from, TimePoint now, Effects& out) {
  const Wish wish{from, message.token};
  if (!leading() || !holds_lease(now) || !primary_->moves(now)) {
    report(wish, Errc::unavailable, "this node is not the shard's serving primary just now", out);
  } else if (message.to == self_.node) {
    report(wish, Errc::ok, "this node is the shard's primary already", out);
  } else if (handing_over_) {
    report(wish, Errc::unavailable, "a hand-over is under way already", out);
  } else if (const auto to = heir(message.to, now)) {
    handing_over_ = HandingOver{wish, *to, now + kHandOverPatience};
  } else {
    report(wish, Errc::unavailable,
           message.to == NodeId{} ? "the shard has no in-sync replica that answers, so none can take over"
                                  : "that node has no in-sync replica of the shard that answers",
           out);
  }
  return true;
}

/// Of the in-sync replicas whose folders count and that answer, the one that is wanted, or the one that has
/// most.
std::optional<NodeId> MemberActor::heir(NodeId wanted, TimePoint now) const {
  std::optional<NodeId> best;
  for (const NodeId node : shard_->in_sync) {
    if (now >= lease_.until(node) || (wanted != NodeId{} && node != wanted)) continue;
    if (const auto known = followers_.find(node); known != followers_.end() && known->second.leaves) continue;
    if (!best || primary_->durable_on(node) > primary_->durable_on(*best)) best = node;
  }
  return best;
}

/// On a node that is to be removed: what it leads goes to another one, once all that stay have everything.
void MemberActor::leave(TimePoint now) {
  const auto& leaving = topology_->leaving;
  if (!contains(leaving, self_.node) || handing_over_ || pending_ || now < leaves_at_) return;
  std::optional<NodeId> to;
  for (const NodeId node : shard_->replicas) {
    if (contains(leaving, node)) continue;
    if (!contains(shard_->in_sync, node)) return;
    if (!to) to = heir(node, now);
  }
  if (!to || !holds_lease(now) || !primary_->moves(now)) return;
  leaves_at_ = now + 2 * kHandOverPatience;
  handing_over_ = HandingOver{std::nullopt, *to, now + kHandOverPatience};
}

/// R16: what was taken before has been answered, and is all on the heir's disk, before the register is asked.
void MemberActor::tend_hand_over(TimePoint now, Effects& out) {
  if (!handing_over_ || is_pending(Pending::Kind::hand_over)) return;
  const NodeId to = handing_over_->to;
  const std::string name = topology_->find_node(to)->name;
  if (!contains(shard_->in_sync, to)) {
    return end_hand_over(Errc::unavailable, name + " is no longer in sync: this node serves on", out);
  }
  if (followers_[to].leaves)
    return end_hand_over(Errc::unavailable, name + " is stopping; the primary is unchanged", out);
  if (now >= handing_over_->until) {
    return end_hand_over(Errc::unavailable,
                         name + " did not get everything on its disk within 5 s: this node serves on", out);
  }
  const bool is_level = primary_->is_idle() && primary_->durable_on(to) == primary_->published().seq;
  if (pending_ || now >= lease_ends_at(now) || (!is_level && options_.rules.stop_first)) return;
  ShardInfo next = *shard_;
  for (auto* nodes : {&next.replicas, &next.in_sync}) {
    std::erase(*nodes, to);
    nodes->push_back(self_.node);
  }
  next.primary = to;
  if (stopping_) stopping_->awaits_heir = true;
  propose(Pending::Kind::hand_over, std::move(next), true, to, out);
}

void MemberActor::end_hand_over(Errc code, std::string text, Effects& out) {
  out.log(LogLevel::info, "shard " + shard_->name + ": hand-over: " + text);
  if (handing_over_->wish) report(*handing_over_->wish, code, std::move(text), out);
  handing_over_.reset();
}

/// What it has come to is in the topology: the heir may have begun an epoch of its own since.
void MemberActor::hand_over_settled(TimePoint now, Effects& out) {
  const std::string name = topology_->find_node(shard_->primary)->name;
  able_at_ = now;
  if (shard_->primary == handing_over_->to) return end_hand_over(Errc::ok, "handed over to " + name, out);
  end_hand_over(Errc::unavailable,
                shard_->primary == self_.node ? "the register did not take it: this node serves on"
                                              : name + " has become primary meanwhile",
                out);
}

/// Empty, or why no operator may make this copy primary.
std::string MemberActor::why_not_promotable() const {
  if (part() == nullptr || isolated_) return "this node does not reach a majority of the cluster's keepers";
  if (!replica_ || pending_) return "the shard is changing its primary just now: try again";
  if (!replica_->can_lead())
    return "this copy is not whole, or not open yet: it can never be primary as it is";
  return {};
}

bool MemberActor::handle(ForcePromotion& message, const Address& from, TimePoint now, Effects& out) {
  const Wish wish{from, message.token};
  // First: a primary that serves can do so for long, with a register that can never change again.
  if (message.gives_up_silent && (part() == nullptr || isolated_)) {
    out.send({self_.node, Role::registrar, {}}, BeginRegisterAnew{});
    report(wish, Errc::unavailable,
           "the register begins anew without the nodes that do not answer: try again in some seconds", out);
  } else if (leading()) {
    report(wish, Errc::ok, "this node is the shard's primary already", out);
  } else if (const std::string why = why_not_promotable(); !why.empty()) {
    report(wish, Errc::unavailable, why, out);
  } else {
    out.log(LogLevel::warning, "shard " + shard_->name + ": an operator forces this copy, up to " +
                                   to_string(replica_->head()) +
                                   ", to be primary: acknowledged writes that "
                                   "it does not have will be lost");
    promotion_ = wish;
    propose_to_lead(Pending::Kind::force, now, out);
  }
  return true;
}

void MemberActor::promotion_settled(ChangeOutcome outcome, Effects& out) {
  const Wish wish = *std::exchange(promotion_, std::nullopt);
  if (outcome != ChangeOutcome::chosen) {
    return report(wish, Errc::unavailable,
                  "the register did not take it, because something else has changed the shard: look at its "
                  "status before you try again",
                  out);
  }
  const Position head = replica_->head();
  report(wish, Errc::ok,
         (head == Position{} ? std::string("primary, with an empty copy: all that the shard held is lost")
                             : "primary, with everything up to " + to_string(head) +
                                   ": what was acknowledged after that and is not in this copy is lost") +
             ". If the old primary still runs, it may answer until it hears of this: what it reads is old, "
             "and what it writes is lost. The other copies will be replaced by copies of this one",
         out);
}

}  // namespace dkv
