#include "gateway/cli/data/range_snapshot.hpp"

#include <future>
#include <memory>
#include <utility>

#include "gateway/cli/data/key_range.hpp"
#include "gateway/cli/long_task.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr int kSnapshotAttempts = 10;
/// Several shards need a pause in the writes that lasts about a tenth of the scan. If the scan has met so
/// many changes, there will be none.
constexpr std::uint64_t kMostSnapshotChanges = 100;
constexpr std::chrono::milliseconds kSnapshotPollTime{100};
/// Changes that are held before they are stored. Each may have the largest value.
constexpr std::size_t kSnapshotBatch = 32;

Error range_keeps_changing() { return {Errc::aborted, "the keys keep changing"}; }

ScanOptions snapshot_scan_of(ScanOptions range) {
  range.prefix = shared_prefix_of(range);
  range.limit = kMaxScanItems;
  range.session_is_place = false;
  return range;
}

}  // namespace

RangeSnapshot::RangeSnapshot(Client& client, const GlobalOptions& options, ScanOptions range,
                             QueueRule queues, std::string scratch_folder, SnapshotRecords::Format format)
    : client_(client),
      range_(snapshot_scan_of(std::move(range))),
      queues_(queues),
      patience_(options.timeout.value_or(kDefaultTimeout)),
      records_(queues, std::move(scratch_folder), std::move(format)),
      watch_(client, options, range_, queues) {}

Result<void> RangeSnapshot::take() {
  if (auto begun = watch_.begin(); !begun) return begun;
  last_end_ = watch_.start();
  DKV_TRY(const Outcome atomic_read, read_atomically());
  if (atomic_read == Outcome::one_moment) return {};

  ProgressMeter meter("Reading", ProgressMeter::Unit::records);
  auto scanned = scan_and_follow([&](const Entries& page) {
    meter.add(page.size());
    return records_.store(page);
  });
  if (scanned) return find_moment();

  const bool can_scan_again = scanned.error().code == Errc::disk_full && changes_ == 0;
  if (!can_scan_again) return scanned;
  mode_ = Mode::without_space;
  space_error_ = scanned.error();
  records_.discard();
  return require_no_change();
}

Result<void> RangeSnapshot::for_each(KeyGroup& leased, const SnapshotRecords::Visitor& visit) {
  if (mode_ != Mode::without_space) return records_.visit_stored(leased, visit);
  const auto scanned =
      scan_and_follow([&](const Entries& page) { return records_.visit_directly(page, leased, visit); });
  return scanned ? require_no_change() : scanned;
}

/// Finds no moment if the read is refused, as for too many keys. The scan then reports any lasting error.
Result<RangeSnapshot::Outcome> RangeSnapshot::read_atomically() {
  const Operation get{.code = OpCode::get, .key = range_.prefix, .value = {}, .is_prefix = true};
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    const OperationResult result = std::move(client_.execute_atomically({&get, 1}).front());
    // This read and the TTLs in events both need transactions to be enabled.
    if (result.code == Errc::bad_request) mode_ = Mode::without_ttls;
    if (result.code != Errc::ok) return Outcome::no_moment;
    DKV_TRY(auto items, rpc::decode_items(result.value));
    Entries entries;
    for (rpc::ScanItem& item : items) {
      if (is_in_range(range_, item.key)) entries.push_back({std::move(item)});
    }
    DKV_TRY(const LeaseMarks leases, mark_leases(client_, entries, queues_, patience_));
    if (leases == LeaseMarks::incomplete) continue;
    if (auto stored = records_.store(entries); !stored) return stored.error();
    return Outcome::one_moment;
  }
  return Outcome::no_moment;
}

/// Another thread reads the next page meanwhile, so `take_page` must not use the client, `watch_` or
/// `changes_`.
Result<void> RangeSnapshot::scan_and_follow(const std::function<Result<void>(const Entries&)>& take_page) {
  ScanOptions next = range_;
  next.session = std::make_shared<Session>(watch_.start());
  for (auto page = read_page(next);;) {
    if (!page) return page.error();
    std::future<Result<Entries>> following;
    if (!next.cursor.empty()) following = std::async(std::launch::async, [&] { return read_page(next); });
    if (auto taken = take_page(*page); !taken || !following.valid()) return taken;
    page = following.get();
  }
}

/// The page's records, and then the changes that have arrived. So the log need not outlast the scan.
Result<RangeSnapshot::Entries> RangeSnapshot::read_page(ScanOptions& next) {
  DKV_TRY(auto page, client_.scan(next));
  next.cursor = std::move(page.cursor);
  Entries entries;
  entries.reserve(page.items.size());
  for (rpc::ScanItem& item : page.items) entries.push_back({std::move(item)});
  if (const bool has_a_shard_written = next.session->seen != watch_.start().seen; has_a_shard_written) {
    if (const auto added = add_arrived_changes(entries); !added) return added.error();
  }
  // Incomplete marks do no harm here: a key that is gone by now has a later event.
  if (const auto marked = mark_leases(client_, entries, queues_, patience_); !marked) return marked.error();
  return entries;
}

/// Adds about a page of them at most, and does not wait.
Result<void> RangeSnapshot::add_arrived_changes(Entries& entries) {
  std::size_t bytes = 0;
  while (bytes < kScanPageBytes || watch_.is_in_transaction()) {
    DKV_TRY(auto event, watch_.next_event({}));
    if (!event) break;
    bytes += event->key.size() + event->value.size();
    if (!watch_.is_change(*event)) continue;
    if (auto counted = count_change(); !counted) return counted;
    entries.push_back(SnapshotEntry::of(std::move(*event)));
  }
  return {};
}

Result<void> RangeSnapshot::find_moment() {
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    DKV_TRY(const Outcome outcome, catch_up());
    if (outcome == Outcome::one_moment) return {};
    if (auto passed = await_transactions(); !passed) return passed;
  }
  return range_keeps_changing();
}

/// A scan waits at each key that an unfinished transaction across shards writes.
Result<void> RangeSnapshot::await_transactions() {
  if (last_end_.seen.size() == 1) return {};
  ScanOptions count = range_;
  count.count_only = true;
  return for_each_page(client_, count, [](const ScanResult& /*page*/) { return true; });
}

/// Requires Mode::without_space, which makes each change an error.
Result<void> RangeSnapshot::require_no_change() {
  const auto caught_up = catch_up();
  return caught_up ? Result<void>() : caught_up.error();
}

/// Runs one round, which applies the changes up to now.
Result<RangeSnapshot::Outcome> RangeSnapshot::catch_up() {
  DKV_TRY(Round round, begin_round());
  if (const auto followed = follow_to_end(round); !followed) return followed.error();
  const bool was_quiet = changes_ == 0;
  // Each position in one shard's log is a moment. Positions of several shards can split a transaction.
  const bool has_replayed_one_log = round.layout == Layout::one_shard && round.leases == LeaseMarks::complete;
  changes_ = 0;
  if (was_quiet || has_replayed_one_log) return Outcome::one_moment;
  if (const auto applied = apply(std::exchange(round.later, {}), round); !applied) return applied.error();
  return Outcome::no_moment;
}

Result<RangeSnapshot::Round> RangeSnapshot::begin_round() {
  DKV_TRY(const Session end, watch_.read_positions());
  DKV_TRY(const auto topology, client_.topology());
  const bool has_same_slots =
      last_end_.topology_version == end.topology_version && topology->version == end.topology_version;
  last_end_ = end;
  Round round{.end = end, .topology = topology};
  if (has_same_slots) round.layout = end.seen.size() == 1 ? Layout::one_shard : Layout::several_shards;
  return round;
}

bool RangeSnapshot::Round::ends_before(const WatchEvent& change) const {
  return layout != Layout::changed && change.version > end.of(topology->owner_of(change.key));
}

/// Applies the changes up to the round's end, and keeps the later ones in the round.
Result<void> RangeSnapshot::follow_to_end(Round& round) {
  Entries batch;
  std::size_t later_bytes = 0;
  auto deadline = std::chrono::steady_clock::now() + watch_.patience();
  while (!watch_.has_reached(round.end)) {
    if (std::chrono::steady_clock::now() >= deadline) return watch_has_failed("it does not advance");
    DKV_TRY(auto event, watch_.next_event(kSnapshotPollTime));
    if (!event || !watch_.is_change(*event)) continue;
    if (round.ends_before(*event)) {
      later_bytes += event->key.size() + event->value.size() + sizeof(SnapshotEntry);
      if (later_bytes > SnapshotRecords::kMemoryBytes) return range_keeps_changing();
      round.later.push_back(SnapshotEntry::of(std::move(*event)));
      continue;
    }
    deadline = std::chrono::steady_clock::now() + watch_.patience();
    if (auto counted = count_change(); !counted) return counted;
    batch.push_back(SnapshotEntry::of(std::move(*event)));
    if (batch.size() < kSnapshotBatch) continue;
    if (auto applied = apply(std::exchange(batch, {}), round); !applied) return applied;
  }
  return apply(std::move(batch), round);
}

/// Fails if the snapshot cannot go on after this change.
Result<void> RangeSnapshot::count_change() {
  if (mode_ == Mode::without_space) return space_error_;
  ++changes_;  // also before an error: take() may lose that to a full disk, and must then not scan again
  const bool will_find_no_pause = changes_ > kMostSnapshotChanges && last_end_.seen.size() > 1;
  if (mode_ == Mode::without_ttls || will_find_no_pause) return range_keeps_changing();
  return {};
}

Result<void> RangeSnapshot::apply(Entries changes, Round& round) {
  DKV_TRY(const LeaseMarks leases, mark_leases(client_, changes, queues_, patience_));
  if (leases == LeaseMarks::incomplete) round.leases = leases;
  return records_.store(changes);
}

}  // namespace dkv::cli
