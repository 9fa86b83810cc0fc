#include "actors/member/compaction_requests.hpp"

#include <algorithm>

#include "actors/store/store_space.hpp"

namespace dkv {

namespace {
// A forgotten run that asks again starts another compaction.
constexpr std::size_t kRememberedCompactRuns = 16;
// The checkpoint may be impossible, such as without a commit or on a full disk.
constexpr Duration kFlushPatience = 10s;
}  // namespace

Result<std::string> CompactionRequests::answer(const compact::Query& query, bool compresses, ShardCopy& copy,
                                               TimePoint now) {
  const StoreSpace* const space = copy.store().space();
  if (space == nullptr) return Error{Errc::bad_request, "the shard is volatile, and has no file to compact"};
  const auto run = std::ranges::find(runs_, query.run, &Run::id);
  if (run == runs_.end()) {
    if (query.compression.value_or(compresses) != compresses)
      return Error{Errc::unavailable, "the node has another setting of compression; run the command again"};
    if (runs_.size() == kRememberedCompactRuns) runs_.pop_front();
    runs_.push_back({query.run});
    flush_ = Flush{copy.last().seq, flush_ ? flush_->deadline : now + kFlushPatience};
  } else if (const std::optional<CompactionEnded>& ended = run->ended) {
    if (ended->error) return *ended->error;
    return encode(compact::Answer{true, ended->bytes_before, ended->bytes_after, ended->bytes_after,
                                  only_estimates_ || query.compression == false ? ended->plain_bytes : 0});
  }
  const ShardMeasures& measures = copy.measures();
  return encode(compact::Answer{false, measures.allocated_bytes.value(), measures.live_bytes.value(),
                                space->compacted_bytes()});
}

void CompactionRequests::tick(ShardCopy& copy, TimePoint now, Effects& out) {
  if (!flush_ || is_asking_) return;
  const Seq upto = std::min(flush_->upto, copy.last().seq);
  if (copy.checkpoints().applied().seq < upto && now < flush_->deadline)
    return copy.checkpoints().request(upto);
  flush_.reset();
  is_asking_ = true;
  for (Run& run : runs_) run.is_asked = true;
  out.send(checkpoint_, CompactStore{only_estimates_});
}

void CompactionRequests::on_ended(const CompactionEnded& ended) {
  is_asking_ = false;
  for (Run& run : runs_) {
    if (run.is_asked && !run.ended) run.ended = ended;
  }
}

}  // namespace dkv
