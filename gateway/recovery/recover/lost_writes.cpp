#include "gateway/recovery/recover/lost_writes.hpp"

#include <algorithm>
#include <utility>

#include "actors/log/set_aside_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/recovery/recover/loss_account.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "gateway/recovery/restore/scratch_record.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/try.hpp"

namespace dkv {

namespace {

constexpr std::size_t kLostNumberBytes = sizeof(std::uint64_t);

std::string key_of_number(std::uint64_t number) {
  std::string key;
  append_big_endian(key, number, kLostNumberBytes);
  return key;
}

}  // namespace

class LostWrites::Reader final : public BatchSource {
 public:
  explicit Reader(LostWrites& writes) : writes_(writes) {}

  Result<BatchPtr> take(std::chrono::milliseconds /*wait*/) override {
    BatchPtr batch;
    for (; !is_finished() && (batch || held_bytes_ < kWindowBytes); ++next_) {
      DKV_TRY(const auto key, writes_.keys_->get(key_of_number(next_)));
      DKV_TRY(const auto found, writes_.find(key.value_or("")));
      if (!found) return Error{Errc::io_error, "a temporary file has lost a record"};
      const std::size_t size = found->key.size() + found->value.size() + found->content_type.size();
      if (batch && (batch->count == kBatchRecords || batch->bytes.size() + size > kBatchBytes)) break;
      if (!batch) batch = new_batch(std::max(size, kBatchBytes));
      batch->add(*found);
    }
    return batch;
  }

  bool is_finished() const override { return next_ == writes_.size_; }

 private:
  BatchPtr new_batch(std::size_t capacity) {
    held_bytes_ += capacity;
    BatchPtr batch(new RecordBatch, [this, capacity](const RecordBatch* done) {
      delete done;
      held_bytes_ -= capacity;
    });
    batch->bytes.reserve(capacity);
    return batch;
  }

  LostWrites& writes_;
  std::uint64_t next_ = 0;
  std::size_t held_bytes_ = 0;  // by all batches that exist
};

Result<void> LostWrites::add(const Source& source, std::uint64_t age_ms) {
  DKV_TRY(auto scratch, make_lmdb_scratch(scratch_folder_));
  backup::Scratch& lost = *sources_.emplace_back(std::move(scratch));
  return source([&](backup::RestoredRecord record) -> Result<void> {
    if (!history_.lacks(record.key, record.version)) return {};
    if (record.ttl_ms != 0 && !record.is_leased) {
      if (record.ttl_ms <= age_ms) return {};
      record.ttl_ms -= age_ms;
    }
    std::string bytes;
    append_scratch_record(bytes, record);
    return lost.put(record.key, bytes);
  });
}

Result<void> LostWrites::add_set_aside(const std::filesystem::path& file, std::uint64_t now_ms) {
  DKV_TRY(const auto opened,
          PosixDisk(file.parent_path(), PosixDisk::Access::read_only).open(file.filename(), false));
  DKV_TRY(const auto scratch, make_lmdb_scratch(scratch_folder_));
  backup::RecordMap last(*scratch);
  Result<void> stored;
  const auto replayed = read_set_aside(*opened, [&](const Event& event, Position version) {
    if (!stored || (is_reserved(event.key) && !backup::RecordMap::is_attribute(event.key))) return;
    if (event.type == EventType::put) stored = last.put({event.key, version, event.value, event.expires_ms});
    if (event.type == EventType::remove && !event.is_of_move()) stored = last.remove(event.key);
  });
  if (!replayed) return Error{replayed.error().code, file.string() + ": " + replayed.error().message};
  if (!stored) return stored;
  return add([&](const backup::VisitRecord& visit) {
    return last.for_each([&](const RecordView& record) {
      return is_reserved(record.key) ? Result<void>() : last.present(record, now_ms, visit);
    });
  });
}

Result<void> LostWrites::finish() {
  DKV_TRY(keys_, make_lmdb_scratch(scratch_folder_));
  for (auto source = sources_.begin(); source != sources_.end(); ++source) {
    const auto add_key = [&](std::string_view key, std::string_view /*record*/) -> Result<void> {
      for (auto earlier = sources_.begin(); earlier != source; ++earlier) {
        DKV_TRY(const auto known, (*earlier)->get(key));
        if (known) return {};
      }
      return keys_->put(key_of_number(size_++), key);
    };
    if (auto listed = (*source)->for_each(add_key); !listed) return listed;
  }
  return {};
}

Result<std::optional<backup::RestoredRecord>> LostWrites::find(std::string_view key) {
  std::optional<backup::RestoredRecord> newest;
  for (const auto& source : sources_) {
    DKV_TRY(const auto stored, source->get(key));
    if (!stored) continue;
    const backup::RestoredRecord record = read_scratch_record(key, *stored);
    if (!newest || record.version > newest->version) newest = record;
  }
  return newest;
}

std::unique_ptr<BatchSource> LostWrites::read() { return std::make_unique<Reader>(*this); }

Result<std::unique_ptr<backup::StoredPoint>> open_point_before_cut(const std::filesystem::path& folder,
                                                                   const Topology& cluster) {
  DKV_TRY(const auto points, backup::list_points(folder));
  std::unique_ptr<backup::StoredPoint> found;
  for (std::size_t first = 0, end = points.size(); first < end;) {
    const std::size_t middle = first + (end - first) / 2;
    DKV_TRY(auto point, backup::open_known_point(folder, points[middle]));
    if (last_cut_of(*point->point().topology) == last_cut_of(cluster)) {
      end = middle;
    } else {
      first = middle + 1;
      found = std::move(point);
    }
  }
  if (found) return found;
  return Error{Errc::not_found,
               folder.string() +
                   " has no restore point from before the recovery. They have expired, or the "
                   "backup began later"};
}

}  // namespace dkv
