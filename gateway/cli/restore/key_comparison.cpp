#include "gateway/cli/restore/key_comparison.hpp"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "gateway/cli/data/key_reads.hpp"
#include "gateway/cli/restore/undo_format.hpp"
#include "gateway/cli/wall_clock.hpp"
#include "gateway/recovery/backup/folder/point_times.hpp"
#include "gateway/text/file_lock_keys.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kSalvageFirst =
    ". A restore cannot overwrite a damaged record. If the shard has no sound replica, stop its node and run "
    "distrikv salvage first";

/// No key has this version. A rollback plans with it for a leased key, to notice which leases are new.
constexpr Position kVersionOfLeasedKey{Epoch{0}, Seq{1}};

std::string_view content_type_in(const OperationResult& found) {
  return found.content_type ? std::string_view(*found.content_type) : std::string_view();
}

/// TTLs run down, so only whether a key has one is compared.
bool holds_record(const OperationResult& found, const Operation& put) {
  return found.value == put.value && content_type_in(found) == put.content_type &&
         (found.ttl_ms != 0) == (put.ttl.ms != 0);
}

/// Whether a TTL is the expected one, less at most `elapsed_ms`. Otherwise a client has changed it.
bool has_only_run_down(std::uint64_t ttl_ms, std::uint64_t expected_ms, std::uint64_t elapsed_ms) {
  constexpr auto kSlackMs = static_cast<std::uint64_t>(backup::kClockToleranceMs);
  return ttl_ms <= expected_ms + kSlackMs && ttl_ms + elapsed_ms + kSlackMs >= expected_ms;
}

ComparedKey compare_key(const RestoreSettings& settings, std::uint64_t age_ms, Operation put,
                        OperationResult found) {
  using State = ComparedKey::State;
  if (is_file_lock_record(put.key, put.value) || is_file_lock_record(put.key, found.value))
    return {State::file_lock, put};
  const bool is_overdue = is_past_deadline(put, age_ms);
  if (settings.keeps_deadlines) {
    if (is_overdue) return {State::expired, put, std::move(found), is_overdue};
    keep_deadline(put, age_ms);
  }
  if (!found.lease().empty()) {
    put.condition = {Condition::Kind::version, kVersionOfLeasedKey};
    return {State::leased_now, put};
  }
  if (found.code != Errc::ok) return {State::missing, put, {}, is_overdue};
  const bool has_same_ttl = !settings.is_exact || has_only_run_down(found.ttl_ms, put.ttl.ms,
                                                                    settings.keeps_deadlines ? 0 : age_ms);
  if (has_same_ttl && holds_record(found, put)) return {State::equal, put};
  put.condition = {Condition::Kind::version, found.version};
  return {State::differing, put, std::move(found), is_overdue};
}

/// Whether a record has the deadline of a put with `ttl_ms` that was sent `age_ms` ago. A failover may have
/// delayed the put.
bool has_deadline_of(const OperationResult& found, std::uint64_t ttl_ms, std::uint64_t age_ms) {
  constexpr auto kDelayMs = static_cast<std::uint64_t>(kRestorePatience.count());
  if (ttl_ms == 0 || found.ttl_ms == 0) return ttl_ms == found.ttl_ms;
  return has_only_run_down(found.ttl_ms + age_ms, ttl_ms + kDelayMs, kDelayMs);
}

/// A shard may reach a deadline slightly before this machine does.
bool may_have_expired(std::uint64_t ttl_ms, std::uint64_t age_ms) {
  return ttl_ms != 0 && ttl_ms <= age_ms + backup::kClockToleranceMs;
}

bool is_as_restored(const OperationResult& found, const UndoNote& note, std::uint64_t age_ms) {
  if (found.code != Errc::ok) return !note.wrote || may_have_expired(note.wrote_ttl_ms, age_ms);
  return found.version != note.replaced &&
         note.wrote == digest_of_write(found.value, content_type_in(found)) &&
         has_deadline_of(found, note.wrote_ttl_ms, age_ms);
}

/// The restore has not reached the key, or an earlier undo has.
bool is_as_before(const OperationResult& found, const Operation& saved, const UndoNote& note,
                  std::uint64_t age_ms) {
  if (found.code != Errc::ok) return saved.code == OpCode::remove || may_have_expired(saved.ttl.ms, age_ms);
  return found.version == note.replaced || (saved.code == OpCode::put && holds_record(found, saved) &&
                                            has_deadline_of(found, saved.ttl.ms, age_ms));
}

/// If the restore only shortened a TTL, the saved record can look like its delayed write. The nearer deadline
/// decides.
bool has_saved_deadline(const OperationResult& found, const Operation& saved, const UndoNote& note,
                        std::uint64_t age_ms) {
  const auto distance_to = [&](std::uint64_t ttl_ms) {
    return std::abs(static_cast<std::int64_t>(found.ttl_ms + age_ms - ttl_ms));
  };
  return distance_to(saved.ttl.ms) < std::min(distance_to(note.wrote_ttl_ms), backup::kClockToleranceMs);
}

ComparedKey compare_undo_key(Operation saved, const UndoNote& note, OperationResult found) {
  using State = ComparedKey::State;
  const std::uint64_t age_ms = std::max(unix_time_ms(), note.time_ms) - note.time_ms;
  const bool is_overdue = is_past_deadline(saved, age_ms);
  const bool exists = found.code == Errc::ok;
  const bool should_exist = saved.code == OpCode::put && !is_overdue;
  if (!found.lease().empty()) return {State::changed, saved};
  if (!exists && !should_exist) return {State::equal, saved, {}, is_overdue};
  if (exists && should_exist && holds_record(found, saved) && has_saved_deadline(found, saved, note, age_ms))
    return {State::equal, saved};
  if (!is_as_restored(found, note, age_ms))
    return {is_as_before(found, saved, note, age_ms) ? State::equal : State::changed, saved};
  if (should_exist) {
    keep_deadline(saved, age_ms);
  } else {
    saved = {OpCode::remove, saved.key, {}};
  }
  if (!exists) return {State::missing, saved};
  saved.condition = {Condition::Kind::version, found.version};
  return {should_exist ? State::differing : State::extra, saved, std::move(found), is_overdue};
}

/// Reads the key of each put, and calls `compare` with both.
template <class Compare>
Result<void> read_and_compare(const RestoreJob& job, const std::vector<Operation>& puts,
                              const Compare& compare) {
  std::vector<std::string_view> keys(puts.size());
  std::ranges::transform(puts, keys.begin(), &Operation::key);
  return read_keys(job.client, keys, job.patience,
                   [&](std::size_t i, OperationResult& found) -> Result<void> {
                     if (found.code == Errc::corrupt) found.message += kSalvageFirst;
                     if (!is_answer(found.code)) return key_read_error(keys[i], found);
                     return compare(puts[i], std::move(found));
                   });
}

}  // namespace

Result<void> compare_batch(const RestoreJob& job, const Topology& target, backup::PointInfo point,
                           RecordBatch& batch, const TakeComparedKey& take) {
  const auto is_left_out = [&](const Operation& put) { return !job.settings.selects(target, put.key); };
  std::erase_if(batch.puts, is_left_out);
  std::erase_if(batch.leased, is_left_out);
  std::vector<Operation> puts;
  for (const Operation& put : std::exchange(batch.puts, {})) {
    if (!job.settings.spares_queue_of(put.key)) {
      puts.push_back(put);
    } else if (auto taken = take({ComparedKey::State::of_queue, put}); !taken) {
      return taken;
    }
  }
  for (const Operation& put : std::exchange(batch.leased, {})) {
    if (auto taken = take({ComparedKey::State::leased_at_point, put}); !taken) return taken;
  }
  return read_and_compare(job, puts, [&](const Operation& put, OperationResult found) {
    const auto own = batch.point_times_ms.find(put.key);
    const std::uint64_t time_ms = own == batch.point_times_ms.end() ? point.time_ms : own->second;
    return take(compare_key(job.settings, age_ms_of({.time_ms = time_ms}), put, std::move(found)));
  });
}

Result<void> compare_undo_batch(const RestoreJob& job, RecordBatch& batch, const TakeComparedKey& take) {
  const std::vector<Operation> writes = std::exchange(batch.puts, {});
  return read_and_compare(job, writes, [&](const Operation& saved, OperationResult found) {
    return take(compare_undo_key(saved, batch.undo_notes.at(saved.key), std::move(found)));
  });
}

}  // namespace dkv::cli
