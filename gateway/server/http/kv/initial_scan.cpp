#include "gateway/server/http/kv/initial_scan.hpp"

#include <exception>
#include <utility>

#include "gateway/common/json/json.hpp"
#include "messages/limits.hpp"

namespace dkv::http {

namespace {
/// A client of the node throws when the system has no descriptors left.
Result<ScanResult> scan_without_throwing(const InitialScan::Scan& scan, const ScanOptions& options) {
  try {
    return scan(options);
  } catch (const std::exception&) {
    return Error{Errc::internal, "the scan has failed"};
  }
}
}  // namespace

std::string InitialScan::read_page(const Scan& scan) {
  // A first page with a session is one answer of each shard, so that the session has every position that was
  // read. That is why it starts at a key, and not at a cursor.
  ScanOptions options;
  options.prefix = *prefix_;
  options.start = start_;
  options.keys_only = asked_->keys_only;
  options.sender = asked_->sender;
  options.limit = kMaxScanItems;
  options.session = std::make_shared<Session>();
  options.session_is_place = needs_all_shards();
  auto page = scan_without_throwing(scan, options);
  if (!page) {
    const std::string problem = error_json(name_of(page.error().code), page.error().message);
    return std::exchange(problem_, problem) == problem ? "" : ": " + problem + "\n";
  }
  problem_.clear();
  if (auto place = parse_positions(page->place); place && from_.empty()) from_ = std::move(*place);
  note_positions(options.session->seen);
  start_ = std::move(page->cursor);
  if (start_.empty()) ++prefix_;
  std::string events;
  for (const rpc::ScanItem& item : page->items) {
    const WatchedEvent put{item.version, EventType::put,    item.key,
                           item.value,   item.content_type, item.ttl_ms};
    append_event(events, event_data(put, asked_->keys_only), kResetToken);
  }
  return events;
}

void InitialScan::note_positions(const ShardPositions& seen) {
  if (from_.empty()) from_ = seen;
  for (const auto& latest : seen) {
    std::erase_if(scanned_, [&](const auto& earlier) {
      return earlier.first == latest.first && earlier.second.epoch == latest.second.epoch;
    });
    scanned_.push_back(latest);
  }
}

}  // namespace dkv::http
