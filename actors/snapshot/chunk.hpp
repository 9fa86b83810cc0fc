// Reads a run of a shard's records, for a snapshot or a backup.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "actors/store/shard_copy.hpp"

namespace dkv {

struct RecordChunk {
  std::string records;   // see messages/peer/records.hpp
  std::string next_key;  // empty: there are no more
};

/// The newest records from `from_key` on, reserved ones included: at least one, and about `max_bytes` or
/// kSnapshotChunkBytes at most. Records up to version `stubs_upto` lose their values, which still count
/// towards the limit. Errors: those of CopyRecords::scan(). If it leaves `wait` pending, the chunk is void.
Result<RecordChunk> read_record_chunk(ShardCopy& copy, std::string_view from_key, std::uint64_t max_bytes,
                                      DiskWait& wait, Position stubs_upto = {});

}  // namespace dkv
