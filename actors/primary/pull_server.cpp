#include "actors/primary/pull_server.hpp"

#include <algorithm>

#include "actors/reply.hpp"
#include "messages/admin/epoch_comparison.hpp"
#include "messages/limits.hpp"
#include "topology/last_moves.hpp"
#include "topology/members.hpp"

namespace dkv {

namespace {
// Concurrent log reads. Each replica needs only one.
constexpr std::size_t kMaxPulls = 64;

/// N1: the replica's last epoch has the number of one of `epochs`, but another primary wrote it.
bool ends_in_other_epoch(const peer::PullRequest& request, const EpochList& epochs) {
  const Position last = request.from;
  return !last_common({{last.epoch, last.seq, last.seq, epochs.name_of(last.epoch)}},
                      {{last.epoch, last.seq, last.seq, request.name}});
}
}  // namespace

void PullServer::on_request(const Address& from, const peer::PullRequest& request, std::uint64_t& next_token,
                            Effects& out) {
  if (request.from.epoch > state_.epoch || reading_.size() >= kMaxPulls) return refuse(from, request, out);
  for (const auto& [token, pull] : reading_) {
    if (pull.from == from && pull.request.process == request.process &&
        pull.request.request == request.request)
      return;
  }
  const EpochList& epochs = state_.copy.reserved().epochs();
  if (ends_in_other_epoch(request, epochs)) {
    peer::PullReply reply = reply_to(request, peer::PullOutcome::diverged);
    reply.epochs = epochs.history_with({{state_.head.epoch, state_.head.seq, state_.head.seq}});
    return out.send(from, std::move(reply));
  }
  // This reply has no epochs as proof, so the replica sets its copy aside and takes a snapshot.
  if (may_hold_migrated_records(from.node, request))
    return out.send(from, reply_to(request, peer::PullOutcome::too_old));
  const auto max_bytes = std::min<std::uint64_t>(request.max_bytes, kMaxPullBytes);
  if (auto frames = commits_.frames_after(request.from, max_bytes)) {  // the log may not have them yet
    peer::PullReply reply = reply_to(request, peer::PullOutcome::ok);
    reply.head = commits_.published();
    reply.frames = std::move(*frames);
    return out.send(from, std::move(reply));
  }
  const std::uint64_t token = next_token++;
  reading_.emplace(token, Pull{from, request});
  out.send(state_.log_address(), ReadLog{token, request.from, max_bytes});
}

/// N9: after a rollback, the replica may have the last copy of records that a migration has deleted here.
bool PullServer::may_hold_migrated_records(NodeId replica, const peer::PullRequest& request) const {
  const EpochList& epochs = state_.copy.reserved().epochs();
  // A partial snapshot sends no name. An empty copy would replay the log, and meet this rule halfway.
  if (!keep_migrated_ || epochs.empty() || (request.name == 0 && request.from != Position{})) return false;
  const bool is_forgotten = epochs.has_other_moves_after(request.from);
  const Position held = held_by(last_move_of(*state_.topology, state_.self.shard), replica);
  if (!is_forgotten && request.from >= held) return false;
  // A registered folder must learn that it has diverged, so that it can contest (R23).
  if (epochs.excludes(request.from, request.name))
    return is_forgotten && folder_of(*state_.shard, replica) == nullptr;
  return is_forgotten || !epochs.excludes(held, 0);
}

bool PullServer::on_log_read(LogRead& read, Effects& out) {
  const auto pull = reading_.extract(read.token);
  if (!pull) return false;
  peer::PullReply reply = reply_to(pull.mapped().request, peer::outcome_of(read.reach));
  reply.head = read.head;
  reply.frames = std::move(read.frames);
  const EpochList& epochs = state_.copy.reserved().epochs();
  if (!read.epochs.empty() && (read.reach == LogReach::unknown || !epochs.empty()))
    reply.epochs = epochs.history_with(std::move(read.epochs));
  out.send(pull.mapped().from, std::move(reply));
  return true;
}

bool PullServer::on_log_read_failed(const LogReadFailed& failure, Effects& out) {
  const auto pull = reading_.extract(failure.token);
  if (!pull) return false;
  refuse(pull.mapped().from, pull.mapped().request, out);
  return true;
}

void PullServer::refuse(const Address& from, const peer::PullRequest& request, Effects& out) const {
  out.send(from, reply_to(request, peer::PullOutcome::refused));
}

void PullServer::refuse_all(Effects& out) {
  for (const auto& [token, pull] : reading_) refuse(pull.from, pull.request, out);
  reading_.clear();
}

peer::PullReply PullServer::reply_to(const peer::PullRequest& request, peer::PullOutcome outcome) const {
  auto reply = peer_reply<peer::PullReply>(request, outcome);
  reply.shard = state_.self.shard;
  reply.epoch = state_.epoch;
  reply.commit = commits_.commit();
  return reply;
}

}  // namespace dkv
