#include "actors/store/lmdb/compression/record_encoder.hpp"

#include <algorithm>
#include <zstd.h>

#include "messages/reserved/keys.hpp"

namespace dkv::lmdb {

namespace {
constexpr std::size_t kMinCompressedValueBytes = 128;
// A value stays plain unless it shrinks by this part.
constexpr std::size_t kLeastShrinkShare = 8;
// A dictionary brings the letter frequencies of its samples, which may not suit a value. So one that keeps
// more than this many eighths is also tried without.
constexpr std::size_t kPoorFrameEighths = 5;
}  // namespace

void RecordEncoder::Method::prepare(std::string_view dictionary) {
  context_ = {ZSTD_createCCtx(), &ZSTD_freeCCtx};
  if (!context_) return;
  ZSTD_CCtx* const context = context_.get();
  // The record has the size, and its file has only one dictionary.
  for (const std::size_t result : {ZSTD_CCtx_setParameter(context, ZSTD_c_compressionLevel, 1),
                                   ZSTD_CCtx_setParameter(context, ZSTD_c_checksumFlag, 1),
                                   ZSTD_CCtx_setParameter(context, ZSTD_c_contentSizeFlag, 0),
                                   ZSTD_CCtx_setParameter(context, ZSTD_c_dictIDFlag, 0),
                                   ZSTD_CCtx_loadDictionary(context, dictionary.data(), dictionary.size())}) {
    if (ZSTD_isError(result) != 0) context_.reset();
  }
}

std::string_view RecordEncoder::Method::compress(std::string_view value) {
  if (!context_) return value;
  frame_.resize(std::max(frame_.size(), ZSTD_compressBound(value.size())));
  const std::size_t size =
      ZSTD_compress2(context_.get(), frame_.data(), frame_.size(), value.data(), value.size());
  return ZSTD_isError(size) != 0 || size >= value.size() ? value : std::string_view(frame_.data(), size);
}

RecordEncoder::RecordEncoder(bool with_head_checksums, const Dictionary* dictionary)
    : with_head_checksums_(with_head_checksums) {
  if (dictionary == nullptr) return;
  if (!dictionary->is_blank()) trained_.prepare(dictionary->bytes());
  if (dictionary->reads_standalone_frames()) standalone_.prepare({});
}

bool RecordEncoder::may_compress(std::string_view key, std::size_t value_bytes) {
  return value_bytes >= kMinCompressedValueBytes && value_bytes <= kMaxCompressedValueBytes &&
         !is_reserved(key);
}

EncodedRecord RecordEncoder::encode(const RecordView& record) {
  EncodedRecord encoded{record, with_head_checksums_};
  const std::size_t plain = record.value.size();
  if (!may_compress(record.key, plain)) return encoded;
  std::string_view frame = trained_.compress(record.value);
  if (frame.size() > plain / 8 * kPoorFrameEighths) {
    const std::string_view standalone = standalone_.compress(record.value);
    if (standalone.size() < frame.size()) frame = standalone;
  }
  if (frame.size() > plain - plain / kLeastShrinkShare) return encoded;
  encoded.view.value = frame;
  encoded.plain_bytes = plain;
  return encoded;
}

}  // namespace dkv::lmdb
