#include "gateway/cli/restore/live_restore.hpp"

#include <algorithm>
#include <cstdio>
#include <utility>

#include "gateway/recovery/backup/folder/point_times.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

Result<void> LiveRestore::compare_keys(std::uint64_t expected_keys) {
  if (auto opened = plan_.open(); !opened) return opened;
  ProgressMeter meter("Comparing", ProgressMeter::Unit::records);
  meter.set_total(expected_keys);
  RateLimit rate = settings_.rate;
  DKV_TRY(const auto source, earlier_.read());
  auto done = source->for_each([&](RecordBatch& batch) {
    auto compared = earlier_.compare(batch, [&](ComparedKey key) { return plan_key(std::move(key)); });
    meter.add(batch.count);
    rate.wait(batch.bytes.size());
    return compared;
  });
  forecast_.is_incomplete = source->has_met_marker();
  tally_.leased = forecast_.leased;
  forecast_.differing = tally_.differing.count;
  forecast_.replaced = (settings_.overwrites ? tally_.differing.count : 0) + tally_.extra->count;
  forecast_.changes_keys = tally_.missing.count + forecast_.replaced != 0;
  return done;
}

bool LiveRestore::needs_write(State state) const {
  return state == State::missing || state == State::extra ||
         (state == State::differing && settings_.overwrites);
}

void LiveRestore::count_key(const ComparedKey& key) {
  ++forecast_.keys;
  const std::string_view name = key.put.key;
  if (key.is_past_deadline && (settings_.keeps_deadlines || needs_write(key.state)))
    forecast_.expired.add(name);
  switch (key.state) {
    case State::missing:
      return tally_.missing.add(name);
    case State::differing:
      return tally_.differing.add(name);
    case State::equal:
      return tally_.equal.add(name);
    case State::extra:
      return tally_.extra->add(name);
    case State::changed:
      return tally_.changed.add(name);
    case State::leased_at_point:
    case State::leased_now:
      return forecast_.leased.add(name);
    case State::file_lock:
      return forecast_.file_locks.add(name);
    case State::of_queue:
      return forecast_.queues.add(name);
    case State::expired:
      return;
  }
}

Result<void> LiveRestore::plan_key(ComparedKey key) {
  const Operation& put = key.put;
  count_key(key);
  if (key.state == State::leased_now) return plan_.add_put(put, WritePass::others);
  // It has expired since the point, and was then stored without a TTL. So it is no renewal, but an extra key.
  if (key.state == State::expired && key.found.code == Errc::ok && key.found.ttl_ms == 0) return {};
  if (!needs_write(key.state)) return plan_.add_key(put.key);
  WritePass pass = WritePass::others;
  if (key.state != State::missing) {
    if (put.value.size() <= key.found.value.size()) pass = WritePass::in_place;
    forecast_.space.remove(put.key, key.found);
  }
  if (key.state == State::extra) {
    pass = WritePass::deletes;
  } else {
    forecast_.space.add(put);
  }
  passes_.insert(pass);
  if (!settings_.skips_undo) undo_.expect(put, std::move(key.found));
  return plan_.add_put(put, pass);
}

Result<void> LiveRestore::find_extra_keys(const Topology& target) {
  tally_.extra = plan_.find_extra_keys(target, tally_.extra_leased, forecast_.file_locks, forecast_.queues);
  if (!settings_.is_exact) return {};
  if (!tally_.extra) return tally_.extra.error();
  forecast_.replaced += tally_.extra->count;
  forecast_.changes_keys = forecast_.changes_keys || tally_.extra->count != 0;
  return {};
}

Result<void> LiveRestore::prepare_undo(bool has_work) {
  const bool is_required = !settings_.undo_path.empty();
  if (settings_.skips_undo || (!has_work && !is_required)) return {};
  if (const auto prepared = undo_.prepare(); !prepared) {
    const std::string& why = prepared.error().message;
    if (is_required)
      return Error{Errc::bad_request, "cannot write the undo file: " + why + "; nothing was written"};
    // A key that changes after the preview may be overwritten too.
    const bool may_lose_records =
        forecast_.replaced != 0 ||
        (forecast_.changes_keys && settings_.overwrites && !settings_.follows_preview());
    const std::string text = (may_lose_records ? "records cannot be replaced without an undo file: "
                                               : "there will be no undo file: ") +
                             why + ". Choose a place with --undo FILE, or pass --no-undo";
    if (may_lose_records && !settings_.is_dry_run)
      return Error{Errc::bad_request, text + "; nothing was written"};
    check_.add("no_undo_file", text);
  } else if (forecast_.changes_keys) {
    print_escaped("Undo file: " + undo_.describe(), stderr);
  } else if (is_required) {
    print_escaped("Undo file: not needed, because no key is to be changed", stderr);
  }
  return {};
}

Result<void> LiveRestore::confirm(const Topology& target) const {
  if (settings_.is_confirmed || is_confirmed("cluster", target.name)) return {};
  return Error{Errc::bad_request, "not confirmed: nothing was written. Scripts can use --yes"};
}

Result<void> LiveRestore::write_keys() {
  if (forecast_.changes_keys) undo_.print_instructions();
  // The deletes come first, because the extra keys may have filled a quota or a disk.
  if (settings_.is_exact) {
    DKV_TRY(tally_.written.deleted, plan_.delete_extra_keys(tally_.kept));
  }
  tally_.leased = {};
  ProgressMeter meter("Restoring", ProgressMeter::Unit::records);
  meter.set_total(forecast_.keys);
  if (passes_.empty()) passes_.insert(WritePass::others);
  for (const WritePass pass : passes_) {
    if (auto written = write_pass(pass, meter); !written) return written;
  }
  return {};
}

Result<void> LiveRestore::write_pass(WritePass pass, ProgressMeter& meter) {
  WriteHooks hooks;
  hooks.before = [&](RecordBatch& batch) {
    if (auto narrowed = narrow_to_pass(pass, batch); !narrowed) return narrowed;
    std::uint64_t keys = 0;
    const auto chosen = earlier_.compare(batch, [&](ComparedKey key) {
      ++keys;
      return choose_write(std::move(key), batch.puts);
    });
    meter.add(keys);
    return chosen ? undo_.sync() : chosen;
  };
  hooks.after = [](const RecordBatch& /*batch*/) {};
  hooks.kept = [&](std::string_view key) { keep(key); };
  DKV_TRY(const auto source, earlier_.read());
  DKV_TRY(const auto counts, write_records(job_, *source, hooks));
  tally_.written.written += counts.written;
  tally_.written.deleted += counts.deleted;
  return {};
}

/// The last pass also takes the keys that the preview has planned no write for.
Result<void> LiveRestore::narrow_to_pass(WritePass pass, RecordBatch& batch) {
  if (passes_.size() == 1) return {};
  const WritePass last = *passes_.rbegin();
  if (pass != last) batch.leased.clear();
  for (const Operation& put : std::exchange(batch.puts, {})) {
    DKV_TRY(const auto planned, plan_.pass_of(put.key));
    if (std::min(planned, last) == pass) {
      batch.puts.push_back(put);
    } else {
      batch.skipped_bytes += put.key.size() + put.value.size() + put.content_type.size();
    }
  }
  return {};
}

/// Adds the key's write to `writes` and to the undo file, if it is to be sent.
Result<void> LiveRestore::choose_write(ComparedKey key, std::vector<Operation>& writes) {
  const Operation& put = key.put;
  if (key.state == State::leased_at_point || key.state == State::leased_now) tally_.leased.add(put.key);
  if (key.state == State::changed) keep(put.key);
  if (settings_.follows_preview() && (needs_write(key.state) || key.state == State::leased_now)) {
    DKV_TRY(const bool is_planned, plan_.has_put(put));
    if (!is_planned) {
      if (!has_just_expired(key)) keep(put.key);
      return {};
    }
  }
  if (!needs_write(key.state)) return {};
  writes.push_back(put);
  return undo_.add(put, std::move(key.found));
}

/// A shard may reach a deadline slightly before this machine does. That is not a client's change.
bool LiveRestore::has_just_expired(const ComparedKey& key) const {
  return settings_.keeps_deadlines && key.state == State::missing &&
         is_past_deadline(key.put, backup::kClockToleranceMs);
}

void LiveRestore::keep(std::string_view key) {
  tally_.kept.add(key);
  earlier_.note_kept(key);
}

std::string LiveRestore::describe_puts() const {
  const char* const kept = settings_.restores_deleted ? ", kept" : ", kept without --overwrite";
  return "\n  missing: " + std::to_string(tally_.missing.count) + ", to be restored" +
         tally_.missing.examples + "\n  differing: " + std::to_string(tally_.differing.count) +
         (settings_.overwrites ? ", to be OVERWRITTEN" : kept) + tally_.differing.examples;
}

std::string LiveRestore::describe_result() const {
  const WriteCounts& counts = tally_.written;
  if (counts.written + counts.deleted == 0) return "Nothing was written";
  return "Restored " + std::to_string(counts.written) + " keys" +
         (counts.deleted == 0 ? "" : " and deleted " + std::to_string(counts.deleted));
}

}  // namespace dkv::cli
