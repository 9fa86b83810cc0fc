#include "actors/replica/backlog.hpp"

#include "messages/limits.hpp"

namespace dkv {

namespace {
constexpr Duration kBacklogInterval = 1s;
constexpr Duration kBacklogDiskPause = 100ms;
// A smaller gain does not justify a snapshot, and may be lost to partly filled pages.
constexpr std::int64_t kLeastGainBytes = std::int64_t{4} << 20;
constexpr std::size_t kBacklogKeyBytes = 40;
// A pause may last for days, so it leaves memory for one range of `verify`.
constexpr std::size_t kBytesLeftForVerify = std::size_t{4} << 20;
}  // namespace

peer::PullRequest Backlog::ask(ShardId shard, std::uint64_t process, std::uint64_t& next_request,
                               TimePoint now) {
  if (request_ == 0) request_ = next_request++;
  due_at_ = now + kBacklogInterval;
  peer::PullRequest request;
  request.shard = shard;
  request.process = process;
  request.request = request_;
  request.from = read_upto_;
  request.max_bytes = kMaxPullBytes;
  return request;
}

void Backlog::take(const peer::PullReply& reply, ShardCopy& copy, TimePoint now) {
  request_ = 0;
  bool is_cached = true;
  for (std::string_view rest = reply.frames; !rest.empty();) {
    const std::string_view bytes = rest.substr(0, peek_frame_size(rest, reply.shard));
    const auto frame = decode_frame(bytes);
    if (!frame || frame->last().seq > reply.commit) break;
    rest.remove_prefix(bytes.size());
    if (is_cached && frame->prev != read_upto_) continue;
    // After a miss, the other frames only request their pages, for the next attempt.
    std::vector<HashedKey> keys;
    for (const Event& event : frame->events) {
      if (event.type != EventType::epoch_start) keys.emplace_back(event.key);
    }
    DiskWait unawaited;
    is_cached = copy.prefetcher().prepare({}, keys, is_cached ? disk_ : unawaited) && is_cached;
    if (!is_cached) continue;
    disk_ = {};
    for (const Event& event : frame->events) count(event, copy);
    read_upto_ = frame->last();
    due_at_ = now;
  }
  if (!is_cached) due_at_ = now + kBacklogDiskPause;
  is_complete_ = read_upto_.seq >= reply.commit;
  if (is_complete_) due_at_ = now + kBacklogInterval;
}

void Backlog::count(const Event& event, ShardCopy& copy) {
  if (event.type == EventType::epoch_start) return;
  const auto key_bytes = std::ssize(event.key);
  std::int64_t growth = event.type == EventType::put ? key_bytes + std::ssize(event.value) : 0;
  if (const auto held = copy.records().get(event.key, 0); held && *held)
    growth -= key_bytes + static_cast<std::int64_t>((*held)->size);
  const std::size_t hash = std::hash<std::string_view>{}(event.key);
  const auto earlier = growth_by_key_.extract(hash);
  if (earlier) growth_bytes_ -= earlier.mapped();
  growth_bytes_ += growth;
  // Each event of a key that does not fit counts as if it were that key's first.
  const bool fits = earlier || memory_.budget()->available() > kBytesLeftForVerify;
  if (growth != 0 && fits) growth_by_key_.emplace(hash, growth);
  memory_.set(growth_by_key_.size() * kBacklogKeyBytes);
}

/// The events are counted by their plain size.
bool Backlog::shrinks_copy(const ShardMeasures& sizes, bool compresses) const {
  const auto live = static_cast<double>(sizes.live_bytes.value());
  const auto saved = static_cast<double>(sizes.compression_saved_bytes.value());
  const auto plain_gain = static_cast<double>(-growth_bytes_);
  const double gain = compresses && saved > 0 ? plain_gain * live / (live + saved) : plain_gain - saved;
  return is_complete_ && gain >= kLeastGainBytes;
}

}  // namespace dkv
