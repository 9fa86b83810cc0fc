//     stored value = state:1 output
#include "gateway/cli/data/range_snapshot.hpp"

#include <algorithm>
#include <filesystem>
#include <fmt/core.h>
#include <future>
#include <utility>

#include "gateway/cli/data/key_range.hpp"
#include "gateway/cli/data/key_reads.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/recovery/restore/lmdb_scratch.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

/// A smaller snapshot needs no temporary folder.
constexpr std::size_t kSnapshotMemoryBytes = std::size_t{32} << 20;
constexpr int kSnapshotAttempts = 10;
/// Several shards need a pause in the writes that lasts about a tenth of the scan. If the scan has met so
/// many changes, there will be none.
constexpr std::uint64_t kMostSnapshotChanges = 100;
/// A node sends its positions once a second, so a shorter --timeout cannot apply to the watch.
constexpr std::chrono::milliseconds kSnapshotWatchPatience = kDefaultTimeout;
constexpr std::chrono::milliseconds kSnapshotPollTime{100};
/// Changes that are held before they are stored. Each may have the largest value.
constexpr std::size_t kSnapshotBatch = 32;

Error range_keeps_changing() { return {Errc::aborted, "the keys keep changing"}; }

Error lacks_changes(const std::string& why) {
  return {Errc::aborted, fmt::format("the cluster has changed meanwhile, and a watch has failed ({})", why)};
}

}  // namespace

std::string shared_prefix_of(const ScanOptions& range) {
  const KeyRange keys = range_of(range);
  if (keys.high.empty() || keys.empty()) return range.prefix;
  std::string prefix = keys.low;
  const auto covers_range = [&] {
    const std::string end = behind_prefix(prefix);
    return end.empty() || end >= keys.high;
  };
  while (prefix.size() > range.prefix.size() && !covers_range()) prefix.pop_back();
  return prefix;
}

RangeSnapshot::RangeSnapshot(Client& client, const GlobalOptions& options, ScanOptions range,
                             QueueRule queues, std::string scratch_folder, Format format)
    : client_(client),
      options_(options),
      range_(std::move(range)),
      queues_(queues),
      scratch_folder_(std::move(scratch_folder)),
      format_(std::move(format)) {
  range_.prefix = shared_prefix_of(range_);
  range_.limit = kMaxScanItems;
  range_.session_is_place = false;
}

Result<void> RangeSnapshot::take() {
  DKV_TRY(start_, read_positions());
  last_end_ = start_;
  DKV_TRY(const bool is_read, read_atomically());
  if (is_read) return {};
  ProgressMeter meter("Reading", ProgressMeter::Unit::records);
  auto scanned = scan_and_follow([&](const Entries& page) {
    meter.add(page.size());
    return store(page);
  });
  if (!scanned && scanned.error().code == Errc::disk_full && changes_ == 0) {
    lacks_space_ = scanned.error();
    disk_.reset();
    memory_ = {};
    return require_no_change();
  }
  if (!scanned) return scanned;
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    DKV_TRY(const bool is_one_moment, catch_up());
    if (is_one_moment) return {};
    if (auto passed = await_transactions(); !passed) return passed;
  }
  return range_keeps_changing();
}

Result<void> RangeSnapshot::for_each(KeyGroup& leased, const backup::Scratch::Visitor& visit) {
  const auto visit_stored = [&](std::string_view key, std::string_view stored) {
    const auto state = static_cast<State>(stored.front());
    if (state == State::leased) leased.add(key);
    return state == State::present ? visit(key, stored.substr(1)) : Result<void>();
  };
  if (!lacks_space_) return (disk_ ? *disk_ : memory_).for_each(visit_stored);
  const auto scanned = scan_and_follow([&](const Entries& page) { return encode(page, visit_stored); });
  return scanned ? require_no_change() : scanned;
}

/// The newest event of each shard that can hold the range.
Result<Session> RangeSnapshot::read_positions() {
  ScanOptions probe = range_;
  probe.limit = 1;
  probe.keys_only = true;
  probe.session = std::make_shared<Session>();
  DKV_TRY(const auto page, client_.scan(probe));
  if (start_place_.empty()) start_place_ = page.place;
  return *probe.session;
}

/// False if that is impossible, as for too many keys. The scan then reports any lasting error.
Result<bool> RangeSnapshot::read_atomically() {
  const Operation get{.code = OpCode::get, .key = range_.prefix, .value = {}, .is_prefix = true};
  for (int attempt = 0; attempt < kSnapshotAttempts; ++attempt) {
    const OperationResult result = std::move(client_.execute_atomically({&get, 1}).front());
    events_have_ttls_ = result.code != Errc::bad_request;  // both need transactions to be enabled
    if (result.code != Errc::ok) return false;
    DKV_TRY(auto items, rpc::decode_items(result.value));
    Entries entries;
    for (rpc::ScanItem& item : items) {
      if (is_in_range(range_, item.key)) entries.push_back({std::move(item)});
    }
    DKV_TRY(const bool knows_leases, mark_leases(entries));
    if (!knows_leases) continue;
    if (auto stored = store(entries); !stored) return stored.error();
    return true;
  }
  return false;
}

/// Another thread reads the next page while this one is taken.
Result<void> RangeSnapshot::scan_and_follow(const std::function<Result<void>(const Entries&)>& take_page) {
  ScanOptions next = range_;
  next.session = std::make_shared<Session>(start_);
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
  std::size_t bytes = 0;
  while (next.session->seen != start_.seen && (bytes < kScanPageBytes || is_in_group_)) {
    DKV_TRY(auto event, next_event({}));
    if (!event) break;
    bytes += event->key.size() + event->value.size();
    if (!is_change(*event)) continue;
    if (auto counted = count_change(); !counted) return counted.error();
    entries.push_back(entry_of(std::move(*event)));
  }
  // A key that is gone by now has a later event.
  if (const auto marked = mark_leases(entries); !marked) return marked.error();
  return entries;
}

/// A scan waits at each key that an unfinished transaction writes.
Result<void> RangeSnapshot::await_transactions() {
  if (last_end_.seen.size() == 1) return {};
  ScanOptions count = range_;
  count.count_only = true;
  return for_each_page(client_, count, [](const ScanResult& /*page*/) { return true; });
}

/// Applies the changes up to now. Returns whether the records are then of one moment.
Result<bool> RangeSnapshot::catch_up() {
  DKV_TRY(const Session end, read_positions());
  DKV_TRY(const auto topology, client_.topology());
  const bool has_same_slots = std::exchange(last_end_, end).topology_version == end.topology_version &&
                              topology->version == end.topology_version;
  const bool is_one_shard = has_same_slots && end.seen.size() == 1;
  Entries later;  // than `end`
  Entries entries;
  std::size_t later_bytes = 0;
  bool knows_leases = true;
  const auto patience = std::max(patience_, kSnapshotWatchPatience);
  for (auto until = std::chrono::steady_clock::now() + patience; !has_reached(end);) {
    if (std::chrono::steady_clock::now() >= until) return lacks_changes("it does not advance");
    DKV_TRY(auto event, next_event(kSnapshotPollTime));
    if (!event || !is_change(*event)) continue;
    if (has_same_slots && event->version > end.of(topology->owner_of(event->key))) {
      later_bytes += event->key.size() + event->value.size() + sizeof(Entry);
      if (later_bytes > kSnapshotMemoryBytes) return range_keeps_changing();
      later.push_back(entry_of(std::move(*event)));
      continue;
    }
    until = std::chrono::steady_clock::now() + patience;
    if (auto counted = count_change(); !counted) return counted.error();
    entries.push_back(entry_of(std::move(*event)));
    if (entries.size() < kSnapshotBatch) continue;
    DKV_TRY(const bool is_known, apply(std::exchange(entries, {})));
    knows_leases = knows_leases && is_known;
  }
  DKV_TRY(const bool is_known, apply(std::move(entries)));
  if (std::exchange(changes_, 0) == 0 || (is_one_shard && knows_leases && is_known)) return true;
  if (const auto applied = apply(std::move(later)); !applied) return applied.error();
  return false;
}

/// Requires `lacks_space_`, which makes each change an error.
Result<void> RangeSnapshot::require_no_change() {
  const auto caught_up = catch_up();
  return caught_up ? Result<void>() : caught_up.error();
}

bool RangeSnapshot::has_reached(const Session& end) const {
  Session reached = start_;
  if (const auto place = parse_positions(watch_ ? watch_->place() : start_place_)) reached.take({0, *place});
  // A shard without events, or without slots, has the sequence number 0.
  return !is_in_group_ && std::ranges::all_of(end.seen, [&](const auto& shard) {
    return shard.second.seq == Seq{0} || shard.second <= reached.of(shard.first);
  });
}

/// Nothing if none has arrived within `wait`.
Result<std::optional<WatchEvent>> RangeSnapshot::next_event(std::chrono::milliseconds wait) {
  if (!watch_) {
    DKV_TRY(const auto topology, client_.topology());
    WatchOptions wanted{{}, range_.prefix, start_place_, false, topology, options_.credentials};
    wanted.allow_open = options_.allow_open;
    wanted.progress = true;
    // This primary has just answered, so it is tried first.
    const NodeId first = topology->find_shard(topology->owner_of(range_.prefix))->primary;
    for (const NodeInfo& node : topology->nodes)
      wanted.nodes.insert(node.id == first ? wanted.nodes.begin() : wanted.nodes.end(), node.http);
    watch_.emplace(std::move(wanted));
  }
  auto event = watch_->next(wait);
  if (event && event->kind == WatchEvent::Kind::gap) return lacks_changes(event->text);
  if (event) {
    is_in_group_ = event->more;
    return std::optional(std::move(*event));
  }
  if (event.error().code != Errc::unavailable ||
      watch_->disconnected_for() >= std::max(patience_, kSnapshotWatchPatience))
    return lacks_changes(event.error().message);
  return std::optional<WatchEvent>();
}

bool RangeSnapshot::is_change(const WatchEvent& event) const {
  const bool has_key = event.kind == WatchEvent::Kind::put || event.kind == WatchEvent::Kind::remove;
  return has_key && is_in_range(range_, event.key) && !queues_.spares(event.key);
}

RangeSnapshot::Entry RangeSnapshot::entry_of(WatchEvent change) {
  return {{std::move(change.key), change.version, std::move(change.value), change.ttl_ms,
           std::move(change.content_type)},
          change.kind == WatchEvent::Kind::put ? State::present : State::deleted};
}

Result<void> RangeSnapshot::count_change() {
  if (lacks_space_) return *lacks_space_;
  const bool is_hopeless = ++changes_ > kMostSnapshotChanges && last_end_.seen.size() > 1;
  return is_hopeless || !events_have_ttls_ ? Result<void>(range_keeps_changing()) : Result<void>();
}

/// Scans and watches do not report leases, so the keys that may have one are read again. False if one is
/// gone.
Result<bool> RangeSnapshot::mark_leases(Entries& entries) {
  std::vector<Entry*> candidates;
  std::vector<std::string_view> keys;
  for (Entry& entry : entries) {
    if (entry.item.ttl_ms < kMinLeaseMs || entry.item.ttl_ms > kMaxLeaseMs) continue;
    if (queues_.spares(entry.item.key)) continue;
    candidates.push_back(&entry);
    keys.emplace_back(entry.item.key);
  }
  bool are_all_found = true;
  const auto mark = [&](std::size_t i, OperationResult& found) -> Result<void> {
    if (!is_answer(found.code)) return key_read_error(keys[i], found);
    if (found.code == Errc::not_found) are_all_found = false;
    if (!found.lease().empty()) candidates[i]->state = State::leased;
    return {};
  };
  if (auto read = read_keys(client_, keys, patience_, mark, needs_no_value); !read) return read.error();
  return are_all_found;
}

/// Returns the result of mark_leases().
Result<bool> RangeSnapshot::apply(Entries changes) {
  auto knows_leases = mark_leases(changes);
  if (!knows_leases) return knows_leases;
  if (auto stored = store(changes); !stored) return stored.error();
  return knows_leases;
}

Result<void> RangeSnapshot::encode(const Entries& entries, const backup::Scratch::Visitor& visit) const {
  std::string stored;
  for (const Entry& entry : entries) {
    stored.assign(1, static_cast<char>(entry.state));
    if (entry.state == State::present && !queues_.spares(entry.item.key))
      format_(stored, entry.item, entry.read_ms);
    if (auto visited = visit(entry.item.key, stored); !visited) return visited;
  }
  return {};
}

Result<void> RangeSnapshot::store(const Entries& entries) {
  const auto failed = [](const Error& error) {
    return Error{Errc::disk_full, fmt::format("the keys keep changing, and cannot be held in a temporary "
                                              "file: {}. Choose another folder with --scratch",
                                              error.message)};
  };
  const auto put = [&](std::string_view key, std::string_view stored) -> Result<void> {
    stored_bytes_ += key.size() + stored.size();
    if (!disk_) return memory_.put(key, stored);
    if (stored_bytes_ <= most_disk_bytes_) return disk_->put(key, stored);
    return Error{Errc::disk_full, "they need over half of the free space in " + scratch_folder_};
  };
  if (const auto encoded = encode(entries, put); !encoded) return failed(encoded.error());
  if (memory_.bytes() <= kSnapshotMemoryBytes) return {};
  scratch_folder_ = choose_scratch_folder(scratch_folder_);
  auto scratch = make_lmdb_scratch(scratch_folder_);
  if (!scratch) return failed(scratch.error());
  disk_ = std::move(*scratch);
  std::error_code ignored;  // an unknown size is the largest number
  most_disk_bytes_ = std::filesystem::space(scratch_folder_, ignored).available / 2;
  const auto moved = std::exchange(memory_, {}).for_each(std::bind_front(&backup::Scratch::put, disk_.get()));
  return moved ? moved : failed(moved.error());
}

}  // namespace dkv::cli
