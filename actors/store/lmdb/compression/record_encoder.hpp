// Chooses the form in which a record is stored, and compresses its value if that pays.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "actors/store/lmdb/format/store_format.hpp"

struct ZSTD_CCtx_s;

namespace dkv::lmdb {

/// It holds up to about 500 KiB with a dictionary, so keep it only for one checkpoint or compaction.
class RecordEncoder {
 public:
  /// Without a dictionary, all values stay plain.
  RecordEncoder(bool with_head_checksums, const Dictionary* dictionary);

  /// Whether encode() tries to compress such a record.
  static bool may_compress(std::string_view key, std::size_t value_bytes);
  /// The result refers to `record`'s bytes. A compressed value is valid until the next call.
  EncodedRecord encode(const RecordView& record);

 private:
  /// One way to compress.
  class Method {
   public:
    /// Until then, and if that fails, compress() returns its argument. An empty dictionary is none.
    void prepare(std::string_view dictionary);
    /// The frame if it is shorter, or else `value`. Valid until the next call.
    std::string_view compress(std::string_view value);

   private:
    std::unique_ptr<ZSTD_CCtx_s, std::size_t (*)(ZSTD_CCtx_s*)> context_{nullptr, nullptr};
    std::string frame_;
  };

  bool with_head_checksums_;
  Method trained_;
  Method standalone_;
};

}  // namespace dkv::lmdb
