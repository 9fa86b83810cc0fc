#include "gateway/cli/data/range_watch.hpp"

#include <algorithm>
#include <fmt/core.h>
#include <memory>
#include <utility>

#include "gateway/cli/data/key_range.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

Error watch_has_failed(const std::string& why) {
  return {Errc::aborted, fmt::format("the cluster has changed meanwhile, and a watch has failed ({})", why)};
}

RangeWatch::RangeWatch(Client& client, const GlobalOptions& options, const ScanOptions& range,
                       QueueRule queues)
    : client_(client), options_(options), range_(range), queues_(queues) {}

Result<void> RangeWatch::begin() {
  DKV_TRY(start_, read_positions());
  return {};
}

Result<Session> RangeWatch::read_positions() {
  ScanOptions probe = range_;
  probe.limit = 1;
  probe.keys_only = true;
  probe.session = std::make_shared<Session>();
  DKV_TRY(const auto page, client_.scan(probe));
  if (start_place_.empty()) start_place_ = page.place;
  return *probe.session;
}

Result<std::optional<WatchEvent>> RangeWatch::next_event(std::chrono::milliseconds wait) {
  if (!watch_) {
    DKV_TRY(WatchOptions wanted, watch_options());
    watch_.emplace(std::move(wanted));
  }
  auto event = watch_->next(wait);
  if (!event) {
    const bool may_come = event.error().code == Errc::unavailable && watch_->disconnected_for() < patience();
    if (!may_come) return watch_has_failed(event.error().message);
    return std::optional<WatchEvent>();
  }
  if (event->kind == WatchEvent::Kind::gap) return watch_has_failed(event->text);
  is_in_transaction_ = event->more;
  return std::optional(std::move(*event));
}

bool RangeWatch::is_change(const WatchEvent& event) const {
  const bool has_key = event.kind == WatchEvent::Kind::put || event.kind == WatchEvent::Kind::remove;
  return has_key && is_in_range(range_, event.key) && !queues_.spares(event.key);
}

bool RangeWatch::has_reached(const Session& end) const {
  if (is_in_transaction_) return false;
  Session reached = start_;
  if (const auto place = parse_positions(watch_ ? watch_->place() : start_place_)) reached.take({0, *place});
  return std::ranges::all_of(end.seen, [&](const auto& seen) {
    const auto& [shard, position] = seen;
    const bool has_no_events = position.seq == Seq{0};  // also if the shard has no slots
    return has_no_events || position <= reached.of(shard);
  });
}

/// A node sends its positions once a second, so a shorter --timeout cannot apply.
std::chrono::milliseconds RangeWatch::patience() const {
  return std::max<std::chrono::milliseconds>(options_.timeout.value_or(kDefaultTimeout), kDefaultTimeout);
}

Result<WatchOptions> RangeWatch::watch_options() {
  DKV_TRY(const auto topology, client_.topology());
  WatchOptions wanted{{}, range_.prefix, start_place_, false, topology, options_.credentials};
  wanted.allow_open = options_.allow_open;
  wanted.progress = true;
  // This primary has just answered, so it is tried first.
  const NodeId first = topology->find_shard(topology->owner_of(range_.prefix))->primary;
  for (const NodeInfo& node : topology->nodes)
    wanted.nodes.insert(node.id == first ? wanted.nodes.begin() : wanted.nodes.end(), node.http);
  return wanted;
}

}  // namespace dkv::cli
