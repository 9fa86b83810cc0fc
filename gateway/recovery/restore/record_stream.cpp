#include "gateway/recovery/restore/record_stream.hpp"

#include <algorithm>
#include <utility>

#include "gateway/recovery/restore/gated_chain.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "gateway/recovery/restore/restore_marker.hpp"
#include "messages/try.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMostChainReaders = 4;

RecordStream::ReadChain replay_chains_of(backup::StoredPoint& point, std::string prefix,
                                         std::filesystem::path scratch_folder) {
  const auto decided = std::make_shared<backup::DecidedIntents>(
      point.point(), [&point](ShardId shard) { return point.chain(shard); });
  const auto block_gate = std::make_shared<std::mutex>();
  return [&point, decided, block_gate, keys = std::move(prefix), folder = std::move(scratch_folder)](
             std::size_t chain, const RecordStream::TakeRecord& take) -> Result<void> {
    DKV_TRY(const auto scratch, make_lmdb_scratch(folder));
    const backup::ShardCut& cut = point.point().shards[chain];
    const auto source = gate_chain(point.chain(cut.shard), *block_gate);
    return backup::replay(*source, cut, *point.point().topology, *decided, {keys}, *scratch,
                          [&](const backup::RestoredRecord& record) { return take(record, 0); });
  };
}

}  // namespace

Operation& RecordBatch::add(const backup::RestoredRecord& record) {
  const auto keep = [&](std::string_view part) {
    const std::size_t at = bytes.size();
    return std::string_view(bytes.append(part)).substr(at);
  };
  Operation& put = (record.is_leased ? leased : puts).emplace_back();
  put.code = OpCode::put;
  put.key = keep(record.key);
  put.value = keep(record.value);
  put.content_type = keep(record.content_type);
  put.condition.kind = Condition::Kind::missing;
  if (record.ttl_ms != 0) put.ttl = {Ttl::Kind::limited, std::min(record.ttl_ms, kMaxTtlMs)};
  ++count;
  return put;
}

RecordStream::RecordStream(backup::StoredPoint& point, std::string prefix,
                           std::filesystem::path scratch_folder, std::vector<std::uint64_t> written)
    : RecordStream(point.point().shards.size(),
                   replay_chains_of(point, std::move(prefix), std::move(scratch_folder)),
                   std::move(written)) {}

RecordStream::RecordStream(std::size_t chains, ReadChain read, std::vector<std::uint64_t> written)
    : read_(std::move(read)), written_(std::move(written)) {
  written_.resize(chains);
  const std::size_t count = running_ = std::min(written_.size(), kMostChainReaders);
  for (std::size_t i = 0; i < count; ++i) readers_.emplace_back([this] { read_chains(); });
}

RecordStream::~RecordStream() {
  {
    const std::lock_guard lock(mutex_);
    is_closing_ = true;
  }
  has_room_.notify_all();
  for (std::thread& reader : readers_) reader.join();
  ready_.clear();
}

Result<RecordStream::BatchPtr> RecordStream::take(std::chrono::milliseconds wait) {
  std::unique_lock lock(mutex_);
  const auto is_due = [&] { return failure_ || !ready_.empty() || running_ == 0; };
  if (wait.count() > 0) has_news_.wait_for(lock, wait, is_due);
  if (failure_) return *failure_;
  if (ready_.empty()) return BatchPtr();
  BatchPtr batch = std::move(ready_.front());
  ready_.pop_front();
  return batch;
}

bool RecordStream::is_finished() const {
  const std::lock_guard lock(mutex_);
  return running_ == 0 && ready_.empty() && !failure_;
}

Result<void> BatchSource::for_each(const std::function<Result<void>(RecordBatch&)>& visit) {
  while (!is_finished()) {
    DKV_TRY(const auto batch, take(std::chrono::seconds(1)));
    if (batch == nullptr) continue;
    if (auto visited = visit(*batch); !visited) return visited;
  }
  return {};
}

void RecordStream::read_chains() {
  Result<void> read;
  for (std::size_t chain = next_chain_++; chain < written_.size(); chain = next_chain_++) {
    read = read_chain(chain);
    if (!read) break;
  }
  const std::lock_guard lock(mutex_);
  if (!read && !failure_) failure_ = read.error();
  --running_;
  has_news_.notify_one();
}

Result<void> RecordStream::read_chain(std::size_t chain) {
  std::uint64_t seen = 0;
  BatchPtr batch;
  const auto add = [&](const backup::RestoredRecord& record, std::uint64_t point_time_ms) -> Result<void> {
    if (is_closing_) return Error{Errc::aborted, {}};
    if (record.key == kRestoreMarkerKey) {
      has_met_marker_ = true;
      return {};
    }
    const bool was_written = ++seen <= written_[chain];
    const std::size_t size = record.key.size() + record.value.size() + record.content_type.size();
    if (batch && (batch->bytes.size() + size > kBatchBytes || batch->was_written != was_written))
      publish(std::exchange(batch, {}));
    if (!batch) batch = new_batch(chain, seen - 1, std::max(size, kBatchBytes));
    if (!batch) return Error{Errc::aborted, {}};
    batch->was_written = was_written;
    const std::string_view key = batch->add(record).key;
    if (point_time_ms != 0 && record.ttl_ms != 0) batch->point_times_ms.emplace(key, point_time_ms);
    // A large batch must not be held back, since it may fill the window.
    if (batch->count == kBatchRecords || size >= kBatchBytes) publish(std::exchange(batch, {}));
    return {};
  };
  auto replayed = read_(chain, add);
  if (replayed && batch) publish(std::move(batch));
  return replayed;
}

RecordStream::BatchPtr RecordStream::new_batch(std::size_t chain, std::uint64_t first, std::size_t capacity) {
  {
    std::unique_lock lock(mutex_);
    has_room_.wait(lock, [&] { return held_bytes_ < kWindowBytes || is_closing_; });
    if (is_closing_) return nullptr;
    held_bytes_ += capacity;
  }
  BatchPtr batch(new RecordBatch{chain, first}, [this, capacity](const RecordBatch* done) {
    delete done;
    const std::lock_guard lock(mutex_);
    held_bytes_ -= capacity;
    has_room_.notify_all();
  });
  batch->bytes.reserve(capacity);
  batch->puts.reserve(kBatchRecords);
  return batch;
}

void RecordStream::publish(BatchPtr batch) {
  const std::lock_guard lock(mutex_);
  ready_.push_back(std::move(batch));
  has_news_.notify_one();
}

}  // namespace dkv
