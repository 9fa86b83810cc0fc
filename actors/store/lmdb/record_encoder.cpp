#include "actors/store/lmdb/record_encoder.hpp"

#include <zstd.h>

#include "messages/reserved/keys.hpp"

namespace dkv::lmdb {

namespace {
constexpr std::size_t kMinCompressedValueBytes = 128;
// A value stays plain unless it shrinks by this part.
constexpr std::size_t kLeastShrinkShare = 8;
}  // namespace

RecordEncoder::RecordEncoder(bool with_head_checksums, const Dictionary* dictionary)
    : with_head_checksums_(with_head_checksums),
      context_(dictionary != nullptr ? ZSTD_createCCtx() : nullptr, &ZSTD_freeCCtx) {
  if (dictionary == nullptr || !context_) return;
  ZSTD_CCtx* const context = context_.get();
  // The record has the size, and its file has only one dictionary.
  for (const std::size_t result :
       {ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, 1),
        ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1),
        ZSTD_CCtx_setParameter(context, ZSTD_c_contentSizeFlag, 0),
        ZSTD_CCtx_setParameter(context, ZSTD_c_dictIDFlag, 0),
        ZSTD_CCtx_loadDictionary(context, dictionary->bytes().data(), dictionary->bytes().size())}) {
    if (ZSTD_isError(result) != 0) context_.reset();
  }
  frame_.resize(ZSTD_compressBound(kMaxCompressedValueBytes));
}

bool RecordEncoder::may_compress(std::string_view key, std::size_t value_bytes) {
  return value_bytes >= kMinCompressedValueBytes && value_bytes <= kMaxCompressedValueBytes &&
         !is_reserved(key);
}

EncodedRecord RecordEncoder::encode(const RecordView& record) {
  EncodedRecord encoded{record, with_head_checksums_};
  const std::size_t plain = record.value.size();
  if (!context_ || !may_compress(record.key, plain)) return encoded;
  const std::size_t size =
      ZSTD_compress2(context_.get(), frame_.data(), frame_.size(), record.value.data(), plain);
  if (ZSTD_isError(size) != 0 || size > plain - plain / kLeastShrinkShare) return encoded;
  encoded.view.value = {frame_.data(), size};
  encoded.plain_bytes = plain;
  return encoded;
}

}  // namespace dkv::lmdb
