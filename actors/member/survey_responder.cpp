#include "actors/member/survey_responder.hpp"

#include <algorithm>
#include <cstddef>
#include <utility>

#include "actors/member/surveyor.hpp"
#include "actors/replica/replica_actor.hpp"

namespace dkv {

namespace {
// Candidates wait for a member that is opening its log, but not for one whose disk hangs.
constexpr Duration kOpenTimeout = 30s;
// Several times the number of members, which send one query at a time.
constexpr std::size_t kMaxWaitingQueries = 64;
}  // namespace

peer::CopyState SurveyResponder::answer_to(const Query& query, peer::CopyPart part) const {
  return {view_.self.shard, query.message.process, query.message.request, part, {}, {}};
}

void SurveyResponder::answer_as_primary(const Query& query, bool is_scrubbing, Effects& out) const {
  out.send(query.from, answer_to(query, is_scrubbing ? peer::CopyPart::opening : peer::CopyPart::leads));
}

/// D6: silence could keep an in-sync replica from leading for ever. To any other member this copy stays
/// silent, because it may hold acknowledged writes that the other lacks.
void SurveyResponder::answer_as_unreadable(const Query& query, Effects& out) const {
  const NodeId asker = query.from.node;
  const bool is_trusted =
      folder_of(*view_.shard, asker) != nullptr && (asker == view_.shard->primary || view_.is_in_sync(asker));
  if (is_trusted || !view_.rules.trusted_only)
    out.send(query.from, answer_to(query, peer::CopyPart::partial));
}

void SurveyResponder::answer_as_replica(const Query& query, const ReplicaActor& replica, TimePoint now,
                                        Effects& out) {
  if (replica.is_foreign()) {  // it has discarded its history
    out.send(query.from, answer_to(query, peer::CopyPart::follows));
  } else if (replica.is_opening() && now - view_.started_at < kOpenTimeout) {
    out.send(query.from, answer_to(query, peer::CopyPart::opening));
  } else if (replica.is_partial()) {
    const Position upto = replica.copied_upto();
    peer::CopyState state = answer_to(query, peer::CopyPart::partial);
    state.commit = upto.seq;
    state.epochs = {{upto.epoch, upto.seq, upto.seq}};
    out.send(query.from, std::move(state));
  } else if (replica.can_lead() && waiting_.size() < kMaxWaitingQueries) {
    const std::uint64_t token = kSurveyToken + ++reads_;
    waiting_.emplace(token, query);
    out.send({view_.self.node, Role::log, view_.self.shard}, ReadEpochs{token});
  }
}

void SurveyResponder::on_epochs(LogEpochs read, Seq commit, Effects& out) {
  const auto query = waiting_.extract(read.token);
  if (query.empty()) return;
  peer::CopyState state = answer_to(query.mapped(), peer::CopyPart::follows);
  state.commit = commit;
  state.epochs = std::move(read.epochs);
  out.send(query.mapped().from, std::move(state));
}

void SurveyResponder::read_tail(const Address& from, const peer::PullRequest& request,
                                const ReplicaActor& replica, Effects& out) {
  const bool is_reading =
      std::ranges::any_of(tails_, [&](const auto& one) { return one.second.first == from; });
  if (is_reading || !replica.can_lead() || view_.health->is_salvaged() ||
      replica.log().epochs().excludes(request.from, request.name))
    return;
  const std::uint64_t token = kSurveyToken + ++reads_;
  tails_.try_emplace(token, from, request);
  out.send({view_.self.node, Role::log, view_.self.shard},
           ReadLog{token, request.from, std::min<std::uint64_t>(request.max_bytes, kMaxPullBytes)});
}

void SurveyResponder::on_tail_read(LogRead read, Seq commit, Effects& out) {
  const auto asked = tails_.extract(read.token);
  if (asked.empty() || read.frames.empty()) return;
  const auto& [from, request] = asked.mapped();
  out.send(from, peer::PullReply{view_.self.shard, request.process, request.request, peer::PullOutcome::ok,
                                 read.head.epoch, read.head, commit, std::move(read.frames)});
}

}  // namespace dkv
