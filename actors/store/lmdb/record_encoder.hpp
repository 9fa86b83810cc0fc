// Chooses the form in which a record is stored, and compresses its value if that pays.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "actors/store/lmdb/store_format.hpp"

struct ZSTD_CCtx_s;

namespace dkv::lmdb {

/// It holds about 200 KiB with a dictionary, so keep it only for one checkpoint or compaction.
class RecordEncoder {
 public:
  /// Without a dictionary, all values stay plain.
  RecordEncoder(bool with_head_checksums, const Dictionary* dictionary);

  /// Whether encode() tries to compress such a record.
  static bool may_compress(std::string_view key, std::size_t value_bytes);
  /// The result refers to `record`'s bytes. A compressed value is valid until the next call.
  EncodedRecord encode(const RecordView& record);

 private:
  bool with_head_checksums_;
  std::unique_ptr<ZSTD_CCtx_s, std::size_t (*)(ZSTD_CCtx_s*)> context_;
  std::string frame_;
};

}  // namespace dkv::lmdb
