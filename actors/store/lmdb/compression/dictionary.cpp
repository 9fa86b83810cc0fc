#include "actors/store/lmdb/compression/dictionary.hpp"

#include <mutex>
#include <new>
#include <vector>
#include <zdict.h>
#include <zstd.h>

namespace dkv::lmdb {

namespace {
constexpr std::size_t kDictionaryBytes = std::size_t{32} << 10;
// zstd compresses as if a dictionary of under 8 bytes were absent. To 0.5.0, an empty one is damaged.
constexpr std::string_view kBlankDictionary = "-";
// The repeat offsets that a standalone frame starts with: 1, 4 and 8. A dictionary's header ends with its
// own.
constexpr std::string_view kStandaloneOffsets{"\1\0\0\0\4\0\0\0\10\0\0\0", 12};
}  // namespace

Dictionary::Dictionary(std::string_view bytes)
    : bytes_(bytes), prepared_(ZSTD_createDDict(bytes.data(), bytes.size()), &ZSTD_freeDDict) {}

DictionaryPtr Dictionary::load(std::string_view bytes) {
  const DictionaryPtr dictionary(new Dictionary(bytes));
  return dictionary->prepared_ ? dictionary : nullptr;
}

DictionaryPtr Dictionary::train(std::span<const std::string_view> samples) {
  static std::mutex training;
  const std::lock_guard lock(training);
  std::string joined;
  std::vector<std::size_t> sizes;
  sizes.reserve(samples.size());
  for (const std::string_view sample : samples) {
    joined += sample;
    sizes.push_back(sample.size());
  }
  std::string bytes(kDictionaryBytes, '\0');
  const std::size_t size = ZDICT_trainFromBuffer(bytes.data(), bytes.size(), joined.data(), sizes.data(),
                                                 static_cast<unsigned>(sizes.size()));
  const DictionaryPtr trained = ZDICT_isError(size) != 0 ? nullptr : load({bytes.data(), size});
  return trained && trained->reads_standalone_frames() ? trained : nullptr;
}

DictionaryPtr Dictionary::blank() {
  DictionaryPtr dictionary = load(kBlankDictionary);
  if (!dictionary) throw std::bad_alloc();
  return dictionary;
}

bool Dictionary::is_blank() const { return bytes_ == kBlankDictionary; }

bool Dictionary::reads_standalone_frames() const {
  if (is_blank()) return true;
  const std::size_t header = ZDICT_getDictHeaderSize(bytes_.data(), bytes_.size());
  return ZDICT_isError(header) == 0 &&
         std::string_view(bytes_).substr(0, header).ends_with(kStandaloneOffsets);
}

bool Dictionary::decompress(std::string_view frame, std::span<char> value) const {
  thread_local const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(),
                                                                                     &ZSTD_freeDCtx);
  if (!context) throw std::bad_alloc();  // it must not pass for damage
  return ZSTD_decompress_usingDDict(context.get(), value.data(), value.size(), frame.data(), frame.size(),
                                    prepared_.get()) == value.size();
}

std::string_view first_frame(std::string_view bytes) {
  const std::size_t size = ZSTD_findFrameCompressedSize(bytes.data(), bytes.size());
  return bytes.substr(0, ZSTD_isError(size) != 0 ? 0 : size);
}

}  // namespace dkv::lmdb
