// Hashes a bounded range of a copy's records, including the reserved ones.
#pragma once

#include <cstdint>
#include <string_view>

#include "actors/store/shard_copy.hpp"
#include "messages/admin/verify.hpp"

namespace dkv::verify {

/// Covers the key, version, expiry and value.
std::uint64_t hash_record(const RecordView& record);

/// Whether `key` is below an exclusive bound. An empty bound is above all keys.
inline bool is_below(std::string_view key, std::string_view bound) { return bound.empty() || key < bound; }

/// Hashes the records from query.from on, as of copy.last(), up to query.to or a limit. Errors: io_error;
/// corrupt if the scan cannot get past the damage. If it leaves `wait` pending, the answer is void.
Result<Answer> hash_range(ShardCopy& copy, const Query& query, DiskWait* wait = nullptr);

}  // namespace dkv::verify
