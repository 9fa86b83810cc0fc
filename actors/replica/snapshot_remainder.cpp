#include "actors/replica/snapshot_remainder.hpp"

#include "messages/limits.hpp"

namespace dkv {

namespace {
constexpr Duration kRemainderPatience = 4s;
// The snapshot numbers its own requests from 1, and must not take these replies for its chunks.
constexpr std::uint64_t kRemainderRequests = std::uint64_t{1} << 48;
}  // namespace

peer::SnapshotRequest SnapshotRemainder::ask(ShardId shard, std::uint64_t process,
                                             std::uint64_t& next_request, TimePoint now) {
  if (request_ == 0) request_ = kRemainderRequests + next_request++;
  due_at_ = now + kRemainderPatience;
  return {shard, process, request_, next_key_, kMaxPullBytes};
}

void SnapshotRemainder::count(const peer::SnapshotReply& reply, TimePoint next) {
  request_ = 0;
  due_at_ = next;
  next_key_ = reply.next_key;
  bytes_ += reply.records.size();
}

}  // namespace dkv
