#include "gateway/recovery/backup/folder/change_reader.hpp"

#include <algorithm>
#include <utility>

#include "gateway/recovery/backup/folder/layout.hpp"
#include "messages/reserved/values.hpp"

namespace dkv::backup {

namespace {

/// nullptr if `manifest` does not have the chain of `entry`.
const ShardEntry* same_chain_in(const Manifest& manifest, const ShardEntry& entry) {
  const auto found = std::ranges::find(manifest.shards, entry.chain, &ShardEntry::chain);
  return found == manifest.shards.end() ? nullptr : &*found;
}

}  // namespace

Result<void> ChangeReader::start() {
  if (auto opened = open_next(); !opened) return opened;
  // If a file that cannot be read was needed, read_epoch() finds a gap in the log.
  for (PointInfo point = current().previous; point.number != 0; point = recent_.front().manifest.previous) {
    auto file = BlockReader::open(folder_, point_file(point));
    auto manifest = file ? read_manifest(*file, point) : file.error();
    if (!manifest || !has_unread_frames(*manifest)) break;
    recent_.push_front({std::move(*file), std::move(*manifest)});
  }
  return {};
}

Result<std::vector<ShardId>> ChangeReader::advance(const Visit& visit) {
  while (recent_.size() > 1 && !has_unread_frames(recent_.front().manifest)) recent_.pop_front();
  const Manifest& before = current();
  const TopologyPtr earlier = topology_;
  if (const auto opened = open_next(); !opened) return opened.error();
  std::vector<Cursor> cursors;
  for (const ShardEntry& entry : current().shards) {
    const ShardEntry* from = same_chain_in(before, entry);
    if (from == nullptr && !(includes_new_chains_ && entry.base.first_log == current().self)) continue;
    const Position start = from == nullptr ? entry.cut.base_start : from->cut.mark;
    if (start == entry.cut.mark) continue;
    if (topology_ != earlier || has_selected_keys(entry.cut.shard))
      cursors.push_back({&entry, start, start.epoch});
  }
  // A key reaches another shard only with a higher epoch (M5), so this keeps its writes in order.
  while (!cursors.empty()) {
    const auto next = std::ranges::min_element(cursors, {}, &Cursor::epoch);
    if (const auto read = read_epoch(*next, visit); !read) return read.error();
    if (next->reached == next->entry->cut.mark) cursors.erase(next);
  }
  return find_gaps(before, *earlier);
}

Result<void> ChangeReader::open_next() {
  auto file = files_.next();
  auto manifest = file ? read_manifest(*file, unread_.front()) : file.error();
  unread_ = unread_.subspan(1);
  if (!manifest) return manifest.error();
  if (!recent_.empty() && manifest->previous != current().self)
    return Error{Errc::corrupt, (folder_ / point_file(manifest->previous)).string() + " is missing"};
  if (recent_.empty() || manifest->topology != current().topology) {
    auto topology = read_topology(folder_, manifest->topology);
    if (!topology) return topology.error();
    topology_ = std::move(*topology);
  }
  if (!manifest->matches(*topology_)) return file->damage("it does not match its topology");
  recent_.push_back({std::move(*file), std::move(*manifest)});
  return {};
}

bool ChangeReader::has_unread_frames(const Manifest& earlier) const {
  return std::ranges::any_of(current().shards, [&](const ShardEntry& entry) {
    const ShardEntry* stored = same_chain_in(earlier, entry);
    return stored != nullptr && stored->log_end > entry.cut.mark;
  });
}

bool ChangeReader::has_selected_keys(ShardId shard) const {
  if (keys_.is_single) return topology_->owner_of(keys_.prefix) == shard;
  return std::find(topology_->slots.begin(), topology_->slots.end(), shard) != topology_->slots.end();
}

std::vector<ShardId> ChangeReader::find_gaps(const Manifest& before, const Topology& earlier) const {
  // A shard may even have come and gone between the two points.
  const bool has_all_logs =
      std::ranges::equal(before.shards, current().shards, {}, &ShardEntry::chain, &ShardEntry::chain) &&
      topology_->last_shard <= std::max(earlier.last_shard, earlier.shards.back().id);
  std::vector<ShardId> gaps;
  if (has_all_logs) return gaps;
  for (const ShardEntry& entry : current().shards) {
    const ShardId shard = entry.cut.shard;
    const ShardInfo* was = earlier.find_shard(shard);
    const bool is_complete = was != nullptr && same_chain_in(before, entry) != nullptr &&
                             was->gained == topology_->find_shard(shard)->gained;
    if (!is_complete && has_selected_keys(shard)) gaps.push_back(shard);
  }
  return gaps;
}

/// Reads up to the mark, or to the first frame of a later epoch.
Result<void> ChangeReader::read_epoch(Cursor& cursor, const Visit& visit) const {
  const ShardCut& cut = cursor.entry->cut;
  const Epoch epoch = cursor.epoch;
  const auto is_done = [&] { return cursor.epoch != epoch || cursor.reached == cut.mark; };
  const auto take_frame = [&](const FrameView& frame) -> Result<void> {
    if (is_done() || frame.prev != cursor.reached || frame.last() > cut.mark) return {};
    cursor.epoch = std::max(epoch, frame.epoch);
    if (is_done()) return {};
    cursor.reached = frame.last();
    return visit_frame(frame, cut.clock_ms, visit);
  };
  for (const OpenPoint& point : recent_) {
    const ShardEntry* stored = same_chain_in(point.manifest, *cursor.entry);
    if (stored == nullptr || stored->log_end <= cursor.reached) continue;
    auto read = point.file.for_each([&](const BlockReader::Block& block) -> Result<void> {
      if (block.stream != stored->chain || is_done()) return {};
      const auto frames = point.file.read(block);
      return frames ? for_each_frame(*frames, cut.shard, decode_frame, take_frame) : frames.error();
    });
    if (!read || is_done()) return read;
  }
  return log_gap_after(cursor.reached);
}

Result<void> ChangeReader::visit_frame(const FrameView& frame, std::uint64_t clock_ms,
                                       const Visit& visit) const {
  for (std::size_t i = 0; i < frame.events.size(); ++i) {
    const Event& event = frame.events[i];
    if (!keys_.contains(event.key)) continue;
    const auto write = user_write(frame, i);
    if (!write) continue;
    LoggedChange change{.record = {write->key, frame.after(i + 1), write->value, write->content_type,
                                   write->lease_ttl_ms, write->lease_ttl_ms != 0}};
    if (event.type == EventType::remove) {
      change.kind = event.expires_ms == kExpired ? LoggedChange::Kind::expire : LoggedChange::Kind::remove;
    } else if (event.expires_ms != 0) {
      change.record.ttl_ms = event.expires_ms > clock_ms ? event.expires_ms - clock_ms : 1;
    }
    if (auto visited = visit(change); !visited) return visited;
  }
  return {};
}

}  // namespace dkv::backup
