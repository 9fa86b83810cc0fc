//     scratch value = point_time_ms:8 scratch_record
//                   | empty, for a key that has expired
//
// The map keeps the last entry of each key. A delete adds none, so the value before it stays.
#include "gateway/cli/restore/last_values.hpp"

#include <algorithm>
#include <string_view>
#include <utility>

#include "gateway/cli/backup/point_reads.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/backup/folder/layout.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "gateway/recovery/restore/scratch_record.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

Result<void> LastValues::choose_end() {
  // A copy of the folder may keep expired points, and a restore accepts those.
  DKV_TRY(points_, backup::all_point_files(settings_.folder));
  if (auto single = backup::check_not_merged(settings_.folder, points_); !single) return single;
  const backup::PointInfo first = first_.info();
  std::erase_if(points_, [&](const backup::PointInfo& point) { return point.number <= first.number; });
  points_.insert(points_.begin(), first);
  const auto last =
      settings_.until ? point_covering(settings_.folder, points_, *settings_.until) : points_.back();
  if (!last) {
    return Error{Errc::bad_request, "--until is before " + describe_point(first) +
                                        ". Choose an earlier point with --point or --at"};
  }
  end_ = static_cast<std::size_t>(std::ranges::find(points_, *last) - points_.begin());
  return {};
}

Result<void> LastValues::collect() {
  DKV_TRY(records_, make_lmdb_scratch(settings_.scratch_folder));
  DKV_TRY(later_deadlines_, make_lmdb_scratch(settings_.scratch_folder));
  auto done = take_point(first_, {});
  if (done) done = read_logs();
  if (done) done = drop_later_expiries();
  if (done) return {};
  return Error{done.error().code, done.error().message + "; nothing was written"};
}

Result<void> LastValues::read_logs() {
  backup::ChangeReader reader(settings_.folder, points_, keys_);
  reader.include_new_chains();
  if (auto started = reader.start(); !started) return started;
  ProgressMeter meter("Reading the later writes", ProgressMeter::Unit::points);
  meter.set_total(points_.size());
  for (std::size_t point = 1; point < points_.size() && !later_damage_; meter.set_done(++point)) {
    auto read = point <= end_ ? read_interval(reader, point) : read_later_interval(reader, point);
    if (read) continue;
    if (read.error().code != Errc::corrupt) return read;
    if (point <= end_) {
      return Error{Errc::corrupt, read.error().message + ". To stop before the damage, use --until " +
                                      backup::utc_text(points_[point - 1].time_ms)};
    }
    later_damage_ = read.error();
  }
  return {};
}

/// Takes the writes that lead to the point with this index.
Result<void> LastValues::read_interval(backup::ChangeReader& reader, std::size_t point) {
  using Kind = backup::LoggedChange::Kind;
  const bool marks_expiries = reader.topology().transactions;
  const auto take = [&](const backup::LoggedChange& change) -> Result<void> {
    if (change.kind == Kind::put) return store(change.record, points_[point]);
    if (change.kind == Kind::expire) return records_->put(change.record.key, {});
    if (!marks_expiries) ++unmarked_deletes_;
    return {};
  };
  DKV_TRY(auto shards, reader.advance(take));
  topology_version_ = std::max(topology_version_, reader.topology().version);
  if (!shards.empty() && gaps_++ == 0) before_first_gap_ = points_[point - 1];
  // The last point may hold transactions that are decided, but whose writes are not in the logs yet.
  if (point == end_ && reader.topology().transactions) {
    shards.clear();
  } else if (shards.empty()) {
    return {};
  }
  DKV_TRY(const auto stored, backup::open_known_point(settings_.folder, points_[point]));
  return take_point(*stored, shards);
}

/// Notes the deadline of each key's last write.
Result<void> LastValues::read_later_interval(backup::ChangeReader& reader, std::size_t point) {
  using Kind = backup::LoggedChange::Kind;
  const auto gaps = reader.advance([&](const backup::LoggedChange& change) -> Result<void> {
    if (change.kind == Kind::remove) {
      ++later_deletes_;
      return {};
    }
    const std::uint64_t ttl_ms = change.record.is_leased ? 0 : change.record.ttl_ms;
    buffer_.clear();
    if (change.kind == Kind::expire) append_little_endian(buffer_, std::uint64_t{0});
    if (ttl_ms != 0) append_little_endian(buffer_, points_[point].time_ms + ttl_ms);
    return later_deadlines_->put(change.record.key, buffer_);
  });
  return gaps ? Result<void>() : gaps.error();
}

/// A key that has expired since the window is not missing by mistake. Its expiry may be in no point yet.
Result<void> LastValues::drop_later_expiries() {
  const std::uint64_t now_ms = unix_time_ms();
  return std::exchange(later_deadlines_, {})->for_each([&](std::string_view key, std::string_view deadline) {
    const bool has_expired = !deadline.empty() && get_little_endian<std::uint64_t>(deadline) <= now_ms;
    return has_expired ? records_->put(key, {}) : Result<void>();
  });
}

/// Takes the records of these shards, or of all if none is given.
Result<void> LastValues::take_point(backup::StoredPoint& point, const std::vector<ShardId>& shards) {
  const auto take = [&](const backup::RestoredRecord& record) { return store(record, point.info()); };
  return read_point_records(point, keys_, settings_.scratch_folder, take, shards);
}

Result<void> LastValues::store(const backup::RestoredRecord& record, backup::PointInfo point) {
  // A later restore does not make the first point incomplete.
  if (record.key == kRestoreMarkerKey && point != first_.info()) return {};
  buffer_.clear();
  append_little_endian(buffer_, point.time_ms);
  append_scratch_record(buffer_, record);
  return records_->put(record.key, buffer_);
}

std::unique_ptr<BatchSource> LastValues::read() {
  return std::make_unique<RecordStream>(
      1, [this](std::size_t /*chain*/, const RecordStream::TakeRecord& take) {
        return records_->for_each([&](std::string_view key, std::string_view stored) {
          if (stored.empty()) return Result<void>();
          const auto time_ms = get_little_endian<std::uint64_t>(stored);
          return take(read_scratch_record(key, stored.substr(sizeof time_ms)), time_ms);
        });
      });
}

std::string LastValues::describe() const {
  std::string text =
      "Keys that were deleted on purpose return too, such as logouts.\n"
      "Each key gets its own last value, so the result is not one consistent moment.\n";
  if (later_deletes_ != 0) {
    text += "The backup has " + std::to_string(later_deletes_) +
            " deletes after --until. If they are part of the mistake, use a later time.\n";
  }
  return text;
}

void LastValues::add_warnings(RestoreCheck& check) const {
  if (gaps_ != 0) {
    check.add("log_gap", "the backup has " + std::to_string(gaps_) +
                             " gaps in this window, the first after " +
                             backup::utc_text(before_first_gap_.time_ms) +
                             ". Restored values may be older than the deleted ones, and a key that existed "
                             "only during a gap does not return");
  }
  if (unmarked_deletes_ != 0) {
    check.add("expiries_look_like_deletes",
              "the backup's cluster had not enabled transactions, so its log does not tell expiries from "
              "deletes. Expired keys may return");
  }
  if (later_damage_) {
    check.add(
        "later_points_unread",
        later_damage_->message + ". That is after --until, but keys that have expired since may return");
  }
}

void LastValues::add_fields(Json& result) const {
  result["until"] = restore_point_json(end());
  result["later_deletes"] = later_deletes_;
}

}  // namespace dkv::cli
