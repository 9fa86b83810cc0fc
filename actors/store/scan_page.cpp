#include "actors/store/scan_page.hpp"

#include "messages/limits.hpp"
#include "messages/packed_keys.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/scan.hpp"

namespace dkv {

namespace {

/// Keys looked at in one page, removed ones included: about a millisecond.
constexpr std::size_t kMostKeys = 5'000;
// Bytes that the store verifies for one page, of values that are left out too: as much time again.
constexpr std::size_t kMostCheckedBytes = std::size_t{8} << 20;
// Of a group so many are passed one by one; then the scan begins anew behind it, which takes as long as some
// hundred keys.
constexpr std::size_t kMostPassedOfGroup = 100;
constexpr std::size_t kKeysOfASeek = 200;

class Page {
 public:
  Page(const rpc::Scan& scan, const ShardCopy& copy, TimePoint now, std::vector<std::string>* expired)
      : scan_(scan), copy_(copy), now_(now), expired_(expired) {
    page_.ended = true;
  }

  bool visit(const RecordView& record) {
    if (is_beyond(record.key)) return false;
    if (is_reserved(record.key)) return leave_out_reserved();
    if (expired_ != nullptr && copy_.clock().is_over(record.expires_ms, now_)) {
      expired_->emplace_back(record.key);
      return pass(record.key);
    }
    if (scan_.packs_keys) return pack(record.key);
    const std::string_view group = scan_.grouping.of(record.key);
    const bool has_value = !scan_.keys_only && group.empty();
    const std::size_t bytes = record.key.size() + (has_value ? record.value.size() : 0);
    const bool is_full = page_.items.size() == scan_.limit || bytes_ + bytes > kScanPageBytes;
    if (is_full && (!page_.items.empty() || is_deferred(record.key))) return stop_before(record.key);
    bytes_ += bytes;
    if (group.empty()) {
      const LeaseId lease = copy_.reserved().leases().lease_of(record.key, record.version);
      page_.items.push_back({std::string(record.key), record.version,
                             has_value ? std::string(record.value) : std::string(),
                             lease ? lease.ttl_ms : copy_.clock().ttl_ms(record.expires_ms, now_)});
      if (scan_.with_sizes) page_.items.back().value = std::to_string(record.value.size());
    } else {
      group_ = group;
      passed_of_group_ = 0;
      page_.items.push_back({group_, {}, {}});
    }
    return pass(record.key);
  }

  bool pass(std::string_view key) {
    if (is_beyond(key)) return false;
    if (is_reserved(key)) return leave_out_reserved();
    ++keys_;
    if (is_of_last_group(key) && ++passed_of_group_ == kMostPassedOfGroup) return leave_group();
    return !is_spent() || stop_behind(key);
  }

  bool is_of_last_group(std::string_view key) const { return !group_.empty() && key.starts_with(group_); }

  /// Whether the page is to be filled further, from a key on that is not next to the last.
  bool goes_on(std::string& from) {
    if (!has_left_group_ || page_.ended || is_spent()) return false;
    has_left_group_ = false;
    page_.ended = true;
    from = std::exchange(page_.next, {});
    return true;
  }

  rpc::ScanReply finish() { return std::move(page_); }

 private:
  bool pack(std::string_view key) {
    if (packed_keys_++ == scan_.limit) return stop_before(key);
    if (page_.items.empty()) page_.items.emplace_back();
    append_packed_key(page_.items.front().value, key);
    return pass(key);
  }
  bool is_deferred(std::string_view key) const {
    return scan_.defers_large && (scan_.down ? std::string(key) + '\0' != scan_.from : key != scan_.from);
  }
  bool is_beyond(std::string_view key) const {
    return scan_.down ? key < scan_.to : !scan_.to.empty() && key >= scan_.to;
  }
  /// There may be any number of them: the next page begins on their other side.
  bool leave_out_reserved() { return stop_at(std::string(scan_.down ? kReservedPrefix : kReservedEnd)); }
  bool leave_group() {
    has_left_group_ = true;
    keys_ += kKeysOfASeek;
    return stop_at(scan_.down ? group_ : behind_prefix(group_));
  }
  bool is_spent() const {
    return keys_ >= kMostKeys || copy_.records().checked_bytes() - checked_before_ >= kMostCheckedBytes;
  }
  /// Empty: there is nothing any more.
  bool stop_at(std::string next) {
    page_.ended = next.empty() || is_beyond(next) || (scan_.down && next == scan_.to);
    page_.next = page_.ended ? std::string() : std::move(next);
    return false;
  }
  bool stop_before(std::string_view key) {
    page_.ended = false;
    page_.next = key;
    if (scan_.down) page_.next.push_back('\0');  // so that this key is before it
    return false;
  }
  bool stop_behind(std::string_view key) {
    page_.ended = false;
    page_.next = key;
    if (!scan_.down) page_.next.push_back('\0');
    return false;
  }

  const rpc::Scan& scan_;
  const ShardCopy& copy_;
  TimePoint now_;
  std::vector<std::string>* expired_;
  rpc::ScanReply page_;
  std::size_t bytes_ = 0;
  std::uint64_t checked_before_ = copy_.records().checked_bytes();
  std::size_t keys_ = 0;
  std::size_t packed_keys_ = 0;
  std::string group_;  // the last that was shown
  std::size_t passed_of_group_ = 0;
  bool has_left_group_ = false;
};

bool prepare_types(ShardCopy& copy, const rpc::ScanReply& page, DiskWait& wait) {
  std::vector<std::string> keys;
  for (const rpc::ScanItem& item : page.items) {
    if (!item.is_group() && copy.reserved().typed_slots().covers(item.key))
      keys.push_back(type_key(slot_of(item.key).value, item.key));
  }
  return copy.prefetcher().prepare(std::vector<HashedKey>(keys.begin(), keys.end()), {}, wait);
}

}  // namespace

Result<rpc::ScanReply> scan_page(ShardCopy& copy, const rpc::Scan& scan, TimePoint now,
                                 std::vector<std::string>* expired, const CopyRecords::Passer& is_here,
                                 DiskWait* wait) {
  Page page(scan, copy, now, expired);
  const auto direction = scan.down ? CopyRecords::Direction::down : CopyRecords::Direction::up;
  const auto is_wanted = [&](std::string_view key) {
    return !page.is_of_last_group(key) && (!is_here || is_here(key));
  };
  std::string from = scan.from;
  do {
    const auto scanned = copy.records().scan(
        from, direction, [&](const RecordView& record) { return page.visit(record); },
        [&](std::string_view key) { return page.pass(key); },
        scan.grouping.delimiter.empty() ? is_here : CopyRecords::Passer(is_wanted), wait,
        scan.keys_only ? CopyRecords::Values::sizes : CopyRecords::Values::whole);
    if (!scanned) return scanned.error();
    if (wait != nullptr && wait->is_pending()) return rpc::ScanReply{};
  } while (page.goes_on(from));
  rpc::ScanReply reply = page.finish();
  if (!scan.with_types || copy.reserved().typed_slots().empty()) return reply;
  if (wait != nullptr && !prepare_types(copy, reply, *wait)) return rpc::ScanReply{};
  for (rpc::ScanItem& item : reply.items) {
    if (item.is_group()) continue;
    const auto type = copy.records().type_of(item.key, item.version);
    if (!type) return type.error();
    if (*type) item.content_type = **type;
  }
  return reply;
}

}  // namespace dkv
