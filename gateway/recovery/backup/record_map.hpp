// The last state of a shard's stored records, and what a client would see of them. Every command that reads
// files instead of a cluster takes its rules for expiry, content types and leases from here.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "gateway/recovery/backup/scratch.hpp"
#include "messages/peer/records.hpp"

namespace dkv::backup {

/// The views are valid during the visit.
struct RestoredRecord {
  std::string_view key{};
  Position version{};  // of its intent, if the shard had not applied that
  std::string_view value{};
  std::string_view content_type{};  // empty: none
  std::uint64_t ttl_ms = 0;         // what was left, or its lease's full TTL; 0: no expiry
  bool is_leased = false;
};
using VisitRecord = std::function<Result<void>(const RestoredRecord&)>;

/// The rules and errors of the scratch map apply.
class RecordMap {
 public:
  /// `scratch` must be empty, and outlive the map.
  explicit RecordMap(Scratch& scratch) : scratch_(scratch) {}

  /// Whether present() needs this reserved record: it is a content type, or the marker of a lease.
  static bool is_attribute(std::string_view key);

  Result<void> put(const RecordView& record);
  Result<void> remove(std::string_view key) { return scratch_.put(key, {}); }

  /// Nothing if the key was neither put nor removed. A removed record has version zero.
  Result<std::optional<RecordView>> find(std::string_view key);
  /// The records that were not removed, in key order, until `visit` fails.
  Result<void> for_each(const std::function<Result<void>(const RecordView&)>& visit);

  /// Calls `visit` with a user record and its attributes, unless it has expired by `clock_ms`. The record
  /// itself need not be in the map. Errors: corrupt; those of `visit`.
  Result<void> present(const RecordView& record, std::uint64_t clock_ms, const VisitRecord& visit);

 private:
  Result<std::string_view> type_of(const RecordView& record);
  Result<std::uint64_t> lease_ttl_of(const RecordView& record);

  Scratch& scratch_;
  bool has_types_ = false;
  bool has_markers_ = false;
  std::string buffer_;
};

}  // namespace dkv::backup
