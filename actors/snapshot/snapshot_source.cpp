#include "actors/snapshot/snapshot_source.hpp"

#include <utility>

#include "actors/reply.hpp"
#include "actors/snapshot/chunk.hpp"

namespace dkv {

namespace {
// Chunks that are requested or unsent. Each destination needs one, which may be as large as the largest
// value.
constexpr std::size_t kMaxChunks = 4;
}  // namespace

void SnapshotSource::on_request(const Address& from, peer::SnapshotRequest request, Effects& out) {
  if (outbox_.has_answer_to(Topic::snapshot, {from, request.process, request.request})) return;
  for (Request& earlier : requests_) {
    if (earlier.from != from) continue;
    earlier.request = std::move(request);
    return;
  }
  if (requests_.size() + outbox_.count(Topic::snapshot) >= kMaxChunks) return refuse(from, request, out);
  requests_.push_back({from, std::move(request)});
}

void SnapshotSource::read_chunk(ShardCopy& copy, Position head, Epoch epoch, Effects& out) {
  Request& next = requests_.front();
  const std::string& from_key = next.request.from_key;
  // D4: the first chunk erases the replica, which may be the only one that has the damaged records.
  if (copy.health().is_damaged() && ((from_key.empty() && sound_source_) || from_key == unreadable_from_)) {
    refuse(next.from, next.request, out);
    return requests_.pop_front();
  }
  copy.memtables().expose_outcomes();
  auto scanned = read_record_chunk(copy, from_key, next.request.max_bytes, next.disk);
  if (next.disk.is_pending()) return;
  const Request oldest = std::move(requests_.front());
  requests_.pop_front();
  if (!scanned) {
    if (std::exchange(unreadable_from_, oldest.request.from_key) != oldest.request.from_key) {
      out.log(LogLevel::error, "cannot read a snapshot chunk for a replica; check this node's disk: " +
                                   scanned.error().message);
    }
    return refuse(oldest.from, oldest.request, out);
  }
  auto reply = peer_reply<peer::SnapshotReply>(oldest.request, peer::SnapshotOutcome::ok);
  reply.epoch = epoch;
  reply.at = head;
  reply.next_key = std::move(scanned->next_key);
  reply.records = std::move(scanned->records);
  PendingMessage chunk{.topic = Topic::snapshot,
                       .depends_on = head.seq,
                       .needs_lease = false,
                       .answers = {oldest.from, reply.process, reply.request},
                       .bytes = reply.records.size()};
  chunk.send = [to = oldest.from, reply = std::move(reply)](TimePoint, Effects& later) mutable {
    later.send(to, std::move(reply));
  };
  outbox_.post(std::move(chunk));
}

void SnapshotSource::refuse(const Address& from, const peer::SnapshotRequest& request, Effects& out) {
  out.send(from, peer_reply<peer::SnapshotReply>(request, peer::SnapshotOutcome::refused));
}

void SnapshotSource::refuse_all(Effects& out) {
  for (const Request& unread : requests_) refuse(unread.from, unread.request, out);
  requests_.clear();
}

}  // namespace dkv
