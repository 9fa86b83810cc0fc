#include "actors/snapshot/chunk.hpp"

#include <algorithm>

#include "messages/limits.hpp"

namespace dkv {

Result<RecordChunk> read_record_chunk(ShardCopy& copy, std::string_view from_key, std::uint64_t max_bytes,
                                      DiskWait& wait, Position stubs_upto) {
  constexpr std::size_t kRecordBytes = 24;  // about, apart from the key and the value
  const std::size_t limit = std::min<std::size_t>(max_bytes, kSnapshotChunkBytes);
  RecordChunk chunk;
  RecordPacker packer;
  std::size_t left_out = 0;
  const auto add = [&](RecordView record) {
    const std::size_t bytes = record.key.size() + record.value.size() + kRecordBytes;
    if (packer.count() > 0 && packer.size() + left_out + bytes > limit) {
      chunk.next_key = record.key;
      return false;
    }
    if (record.version <= stubs_upto && stubs_upto != Position{}) {
      left_out += record.value.size();
      record.value = {};
    }
    packer.add(record);
    return true;
  };
  const auto scanned = copy.records().scan(from_key, add, &wait);
  if (!scanned) return scanned.error();
  chunk.records = packer.finish();
  return chunk;
}

}  // namespace dkv
