#include "gateway/cli/restore/key_comparison.hpp"

#include <algorithm>
#include <utility>

#include "gateway/backup/folder/point_times.hpp"
#include "gateway/cli/data/key_reads.hpp"
#include "gateway/text/file_lock_keys.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kSalvageFirst =
    ". A restore cannot overwrite a damaged record. If the shard has no sound replica, stop its node and run "
    "distrikv salvage first";

/// No key has this version. A rollback plans with it for a leased key, to notice which leases are new.
constexpr Position kVersionOfLeasedKey{Epoch{0}, Seq{1}};

/// TTLs run down, so only whether a key has one is compared.
bool holds_record(const OperationResult& found, const Operation& put) {
  const std::string_view type =
      found.content_type ? std::string_view(*found.content_type) : std::string_view();
  return found.value == put.value && type == put.content_type && (found.ttl_ms != 0) == (put.ttl.ms != 0);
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
  if (settings.keeps_deadlines) {
    if (is_past_deadline(put, age_ms)) return {State::expired, put};
    keep_deadline(put, age_ms);
  }
  if (!found.lease().empty()) {
    put.condition = {Condition::Kind::version, kVersionOfLeasedKey};
    return {State::leased_now, put};
  }
  if (found.code != Errc::ok) return {State::missing, put};
  const bool has_same_ttl = !settings.is_exact || has_only_run_down(found.ttl_ms, put.ttl.ms,
                                                                    settings.keeps_deadlines ? 0 : age_ms);
  if (has_same_ttl && holds_record(found, put)) return {State::equal, put};
  put.condition = {Condition::Kind::version, found.version};
  return {State::differing, put, std::move(found)};
}

}  // namespace

Result<void> compare_batch(const RestoreJob& job, const Topology& target, backup::PointInfo point,
                           RecordBatch& batch, const TakeComparedKey& take) {
  const auto is_left_out = [&](const Operation& put) { return !job.settings.selects(target, put.key); };
  std::erase_if(batch.puts, is_left_out);
  std::erase_if(batch.leased, is_left_out);
  const std::vector<Operation> puts = std::exchange(batch.puts, {});
  for (const Operation& put : std::exchange(batch.leased, {})) {
    if (auto taken = take({ComparedKey::State::leased_at_point, put}); !taken) return taken;
  }
  std::vector<std::string_view> keys(puts.size());
  std::ranges::transform(puts, keys.begin(), &Operation::key);
  return read_keys(job.client, keys, job.patience,
                   [&](std::size_t i, OperationResult& found) -> Result<void> {
                     if (found.code == Errc::corrupt) found.message += kSalvageFirst;
                     if (!is_answer(found.code)) return key_read_error(keys[i], found);
                     return take(compare_key(job.settings, age_ms_of(point), puts[i], std::move(found)));
                   });
}

}  // namespace dkv::cli
