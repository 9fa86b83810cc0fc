#include "actors/runtime/zmq/rpc/range_deletes.hpp"

#include <algorithm>

namespace dkv::runtime {

namespace {

/// The port does not learn when a connection closes, so the oldest listing makes room.
constexpr std::size_t kMaxListings = 256;

}  // namespace

std::optional<KeyRange> RangeDeletes::observe(std::string_view connection, const rpc::Request& request) {
  if (request.type == rpc::Type::scan && request.scan->keys_only && !request.scan->down)
    note_listing(connection, *request.scan);
  if (request.operations.empty() || request.operations.front().code != OpCode::remove) return std::nullopt;
  const auto found = listings_.find(connection);
  if (found == listings_.end() || found->second.is_reported) return std::nullopt;
  const KeyRange& range = found->second.range;
  const auto deletes_listed_key = [&](const Operation& operation) {
    return operation.code == OpCode::remove && operation.condition.kind == Condition::Kind::none &&
           operation.key >= range.low && (range.high.empty() || operation.key < range.high);
  };
  if (!std::ranges::all_of(request.operations, deletes_listed_key)) return std::nullopt;
  found->second.is_reported = true;
  return range;
}

void RangeDeletes::note_listing(std::string_view connection, const rpc::Scan& scan) {
  auto found = listings_.find(connection);
  const bool is_later_page =
      found != listings_.end() && scan.to == found->second.range.high && scan.from > found->second.range.low;
  if (found == listings_.end()) {
    if (listings_.size() == kMaxListings)
      listings_.erase(
          std::ranges::min_element(listings_, {}, [](const auto& one) { return one.second.last_use; }));
    found = listings_.emplace(connection, Listing{}).first;
  }
  if (!is_later_page) found->second = {{scan.from, scan.to}};
  found->second.last_use = ++scans_;
}

}  // namespace dkv::runtime
