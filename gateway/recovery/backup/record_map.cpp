//     scratch value = epoch:8 seq:8 expires_ms:8 value | empty, for a removed record
#include "gateway/recovery/backup/record_map.hpp"

#include "messages/codec/little_endian.hpp"
#include "messages/reserved/leases.hpp"
#include "messages/reserved/values.hpp"
#include "topology/topology.hpp"

namespace dkv::backup {

namespace {

constexpr std::size_t kMappedNumberBytes = sizeof(std::uint64_t);

RecordView mapped_record(std::string_view key, std::string_view stored) {
  if (stored.empty()) return {};
  const auto number = [&](std::size_t i) {
    return get_little_endian<std::uint64_t>(stored.substr(i * kMappedNumberBytes));
  };
  return {key, {Epoch{number(0)}, Seq{number(1)}}, stored.substr(3 * kMappedNumberBytes), number(2)};
}

}  // namespace

bool RecordMap::is_attribute(std::string_view key) { return is_type_key(key) || is_marker_key(key); }

Result<void> RecordMap::put(const RecordView& record) {
  has_types_ = has_types_ || is_type_key(record.key);
  has_markers_ = has_markers_ || is_marker_key(record.key);
  buffer_.resize(3 * kMappedNumberBytes);
  put_little_endian(buffer_.data(), record.version.epoch.value);
  put_little_endian(buffer_.data() + kMappedNumberBytes, record.version.seq.value);
  put_little_endian(buffer_.data() + 2 * kMappedNumberBytes, record.expires_ms);
  return scratch_.put(record.key, buffer_.append(record.value));
}

Result<std::optional<RecordView>> RecordMap::find(std::string_view key) {
  const auto stored = scratch_.get(key);
  if (!stored) return stored.error();
  return *stored ? std::optional(mapped_record(key, **stored)) : std::nullopt;
}

Result<void> RecordMap::for_each(const std::function<Result<void>(const RecordView&)>& visit) {
  return scratch_.for_each([&](std::string_view key, std::string_view stored) {
    return stored.empty() ? Result<void>() : visit(mapped_record(key, stored));
  });
}

Result<void> RecordMap::present(const RecordView& record, std::uint64_t clock_ms, const VisitRecord& visit) {
  const bool expires = record.expires_ms != 0;
  if (expires && record.expires_ms <= clock_ms) return {};
  const auto type = type_of(record);
  if (!type) return type.error();
  const auto ttl_ms = expires ? Result<std::uint64_t>(record.expires_ms - clock_ms) : lease_ttl_of(record);
  if (!ttl_ms) return ttl_ms.error();
  return visit({record.key, record.version, record.value, *type, *ttl_ms, !expires && *ttl_ms != 0});
}

Result<std::string_view> RecordMap::type_of(const RecordView& record) {
  if (!has_types_) return std::string_view();
  const auto type = find(type_key(slot_of(record.key).value, record.key));
  if (!type) return type.error();
  return *type && is_type_of((*type)->version, record.version) ? (*type)->value : std::string_view();
}

/// The full TTL of the record's lease, or 0 if it has none.
Result<std::uint64_t> RecordMap::lease_ttl_of(const RecordView& record) {
  if (!has_markers_) return std::uint64_t{0};
  const auto stored = find(marker_key(slot_of(record.key).value, record.key));
  if (!stored) return stored.error();
  if (!*stored || !is_marker_of((*stored)->version, record.version)) return std::uint64_t{0};
  const auto marker = decode_marker((*stored)->value);
  if (!marker) return Error{Errc::corrupt, "the marker of a leased key is malformed"};
  return marker->lease.ttl_ms;
}

}  // namespace dkv::backup
