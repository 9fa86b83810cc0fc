#include "actors/member/tail_fetcher.hpp"

#include <algorithm>

#include "messages/limits.hpp"

namespace dkv {

namespace {
// The pause doubles, so that repeats do not fill a slow link.
constexpr Duration kShortestTailPause = 150ms;
constexpr Duration kLongestTailPause = 5s;
}  // namespace

void TailFetcher::tick(const CopySurvey& survey, Position head, TimePoint now, Effects& out) {
  if (!view_.is_eligible() || !view_.rules.fetch_tail || head != head_of(survey.own())) return;
  // This folder was rolled back. A silent copy may have even more.
  if (survey.has_lost_events() && view_.rules.only_uncommitted) return;
  // The first event of the epoch would let this copy skip the silent ones (R22).
  const auto has_answered = [&](NodeId node) { return survey.has_told(node); };
  if (head.epoch != view_.shard->epoch && !std::ranges::all_of(view_.other_members(), has_answered)) return;
  const std::vector<NodeId> sources = survey.longer_copies(view_.shard->epoch);
  if (sources.empty()) return;
  if (from_ != head) {
    from_ = head;
    ++request_;
    began_at_ = ask_at_ = now;
  }
  if (now < ask_at_) return;
  ask_at_ = now + std::clamp(now - began_at_, kShortestTailPause, kLongestTailPause);
  const ShardId shard = view_.self.shard;
  for (const NodeId node : sources) {
    out.send({node, Role::member, shard}, peer::PullRequest{shard, view_.process, request_, head,
                                                            kMaxPullBytes, survey.own().back().name});
  }
}

bool TailFetcher::accepts(const peer::PullReply& reply, Position head) const {
  return from_ == head && reply.process == view_.process && reply.request == request_ &&
         reply.outcome == peer::PullOutcome::ok && reply.epoch == view_.shard->epoch &&
         (reply.commit <= head.seq || !view_.rules.only_uncommitted);
}

}  // namespace dkv
