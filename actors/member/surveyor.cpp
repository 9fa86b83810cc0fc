#include "actors/member/surveyor.hpp"

#include <string>
#include <utility>

#include "messages/compat.hpp"
#include "messages/explanation.hpp"
#include "messages/text/list_text.hpp"
#include "topology/last_moves.hpp"

namespace dkv {

namespace {
constexpr Duration kSurveyRetryInterval = 200ms;

/// A primary enters the epoch of a migration without interruption (M5), and the register records where its
/// log ended then. A copy that reaches that position is as recent as one with the epoch's first event.
bool reaches_last_migration(const ShardView& view, Position head) {
  const LastMove& move = last_move_of(*view.topology, view.self.shard);
  return move.gained == view.shard->epoch && head.epoch == move.at.epoch && head >= move.at;
}
}  // namespace

bool Surveyor::verify(Position head, TimePoint now, Effects& out) {
  if (view_.is_volatile() || !view_.rules.vouched_first || (view_.is_eligible() && is_complete_)) return true;
  if (!survey_) {
    survey_.emplace(++surveys_, now);
    ask_at_ = now;
  }
  if (now >= ask_at_) ask(now, out);
  Standing standing = head.epoch >= view_.shard->epoch ? Standing::reaching : Standing::named;
  if (!view_.is_eligible()) standing = Standing::unnamed;
  if (!view_.rules.contains_all) standing = Standing::reaching;
  // The only in-sync copy had every committed event, whether or not it began its epoch.
  const bool is_vouched_for =
      standing == Standing::named && (view_.shard->in_sync.empty() || reaches_last_migration(view_, head));
  const bool timed_out = now - survey_->begun() >= 2 * view_.timing.grace;
  const bool ignores_silent = (standing == Standing::reaching || is_vouched_for) && timed_out;
  if (survey_->allows(view_.other_members(), standing, view_.shard->epoch, ignores_silent)) return true;
  tail_.tick(*survey_, head, now, out);
  return false;
}

void Surveyor::ask(TimePoint now, Effects& out) {
  ask_at_ = now + kSurveyRetryInterval;
  const ShardId shard = view_.self.shard;
  out.send({view_.self.node, Role::log, shard}, ReadEpochs{kSurveyToken});
  for (const NodeId node : view_.other_members()) {
    out.send({node, Role::member, shard}, peer::CopyQuery{shard, view_.process, survey_->request()});
    Duration& silence = silences_[node];
    if (silence >= 2 * view_.timing.grace && view_.rules.expire_answers) survey_->forget_role_of(node);
    silence += kSurveyRetryInterval;
  }
}

void Surveyor::on_answer(NodeId node, peer::CopyState state) {
  // D6: the sender's topology may be out of date.
  const bool is_unreadable = state.part == peer::CopyPart::partial && state.epochs.empty();
  if (survey_ && is_unreadable && !view_.is_eligible() && view_.rules.trusted_only) return;
  if (!survey_ || state.process != view_.process) return;
  silences_.erase(node);
  survey_->take(node, std::move(state));
}

void Surveyor::on_local_epochs(std::vector<EpochRange> epochs) {
  if (survey_) survey_->take_own(std::move(epochs));
}

bool Surveyor::is_surpassed() const {
  std::vector<NodeId> eligible = view_.shard->in_sync;
  eligible.push_back(view_.shard->primary);
  return survey_->is_surpassed(view_.other_members(), eligible);
}

void Surveyor::explain(MemberStatus& status) const {
  std::string silent;
  for (const NodeId node : view_.other_members()) {
    if (!survey_->has_told(node)) join_to(silent, ", ", view_.node_name(node));
  }
  compat::set_state(status, silent.empty() ? compat::State::contradicted : compat::State::comparing);
  set_problem(status, {silent.empty() ? "another copy has writes that this one lacks"
                                      : "cannot become primary before comparing logs with: " + silent});
}

}  // namespace dkv
