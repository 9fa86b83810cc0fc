#include "gateway/cli/backup/point_reads.hpp"

#include <algorithm>
#include <optional>

#include "gateway/cli/long_task.hpp"
#include "gateway/recovery/backup/replay.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "messages/operation.hpp"

namespace dkv::cli {

namespace {

/// The chains of a point, with a progress line for the log that is being read.
class MeteredPoint {
 public:
  explicit MeteredPoint(backup::StoredPoint& point)
      : point_(point), decided_(point.point(), [this](ShardId shard) { return chain(shard); }) {}

  Result<void> replay(ShardId shard, backup::KeySelection keys, backup::Scratch& scratch,
                      const backup::VisitRecord& visit) {
    return backup::replay(*chain(shard), point_.point().cut_of(shard), *point_.point().topology, decided_,
                          keys, scratch, visit);
  }

 private:
  std::unique_ptr<backup::ChainSource> chain(ShardId shard) {
    const std::string what = "Reading the log of shard " + point_.point().topology->find_shard(shard)->name;
    meter_.emplace(what, ProgressMeter::Unit::points);
    return point_.chain(shard, [this, what](std::uint64_t done, std::uint64_t total) {
      if (done < meter_->done()) meter_.emplace(what + " again", ProgressMeter::Unit::points);
      meter_->set_total(total);
      meter_->set_done(done);
    });
  }

  backup::StoredPoint& point_;
  backup::DecidedIntents decided_;
  std::optional<ProgressMeter> meter_;
};

/// 0 if the logs may have changed the number by over a tenth.
std::uint64_t expected_records(const backup::StoredPoint& point) {
  std::uint64_t events = 0;
  for (const backup::ShardCut& cut : point.point().shards)
    events += cut.mark.seq.value - cut.base_start.seq.value;
  const std::uint64_t records = point.base_records();
  return events <= records / 10 ? records : 0;
}

}  // namespace

Result<void> read_point_key(backup::StoredPoint& point, std::string_view key,
                            const backup::VisitRecord& visit) {
  backup::MemoryScratch scratch;
  return MeteredPoint(point).replay(point.point().topology->owner_of(key), {key, true}, scratch, visit);
}

Result<void> read_point_records(backup::StoredPoint& point, backup::KeySelection keys,
                                const std::string& scratch_folder, const backup::VisitRecord& visit,
                                const std::vector<ShardId>& shards) {
  MeteredPoint chains(point);
  for (const backup::ShardCut& cut : point.point().shards) {
    if (!shards.empty() && std::ranges::find(shards, cut.shard) == shards.end()) continue;
    const auto scratch = make_lmdb_scratch(scratch_folder);
    if (!scratch) return scratch.error();
    if (auto read = chains.replay(cut.shard, keys, **scratch, visit); !read) return read;
  }
  return {};
}

Result<std::unique_ptr<backup::Scratch>> sort_point_records(backup::StoredPoint& point,
                                                            backup::KeySelection keys,
                                                            const std::string& scratch_folder,
                                                            const FormatRecord& format,
                                                            const std::vector<ShardId>& shards) {
  auto sorted = make_lmdb_scratch(scratch_folder);
  if (!sorted) return sorted;
  ProgressMeter meter("Sorting", ProgressMeter::Unit::records);
  if (keys.is_everything() && shards.empty()) meter.set_total(expected_records(point));
  std::string output;
  const auto add = [&](const backup::RestoredRecord& record) {
    meter.add(1);
    output.clear();
    const auto formatted = format(output, record);
    return !formatted || output.empty() ? formatted : (*sorted)->put(record.key, output);
  };
  if (const auto read = read_point_records(point, keys, scratch_folder, add, shards); !read)
    return read.error();
  return sorted;
}

Result<void> check_user_key(std::string_view key) {
  Operation get;
  get.key = key;
  return check(get, 0);
}

}  // namespace dkv::cli
