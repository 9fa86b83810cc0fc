#include "actors/store/lmdb/dictionary.hpp"

#include <algorithm>
#include <mutex>
#include <new>
#include <vector>
#include <zdict.h>
#include <zstd.h>

namespace dkv::lmdb {

namespace {
constexpr std::size_t kDictionaryBytes = std::size_t{32} << 10;
// The trainer needs many samples, so a long value counts as several.
constexpr std::size_t kMaxTrainingPieceBytes = std::size_t{8} << 10;
}  // namespace

Dictionary::Dictionary(std::string_view bytes)
    : bytes_(bytes), prepared_(ZSTD_createDDict(bytes.data(), bytes.size()), &ZSTD_freeDDict) {}

DictionaryPtr Dictionary::load(std::string_view bytes) {
  const DictionaryPtr dictionary(new Dictionary(bytes));
  return dictionary->prepared_ ? dictionary : nullptr;
}

DictionaryPtr Dictionary::train(std::span<const std::string> values) {
  static std::mutex training;
  const std::lock_guard lock(training);
  std::string joined;
  std::vector<std::size_t> sizes;
  for (const std::string& value : values) {
    joined += value;
    for (std::size_t at = 0; at < value.size(); at += kMaxTrainingPieceBytes)
      sizes.push_back(std::min(kMaxTrainingPieceBytes, value.size() - at));
  }
  std::string bytes(kDictionaryBytes, '\0');
  const std::size_t size = ZDICT_trainFromBuffer(bytes.data(), bytes.size(), joined.data(), sizes.data(),
                                                 static_cast<unsigned>(sizes.size()));
  return ZDICT_isError(size) != 0 ? nullptr : load({bytes.data(), size});
}

bool Dictionary::decompress(std::string_view frame, std::span<char> value) const {
  thread_local const std::unique_ptr<ZSTD_DCtx, std::size_t (*)(ZSTD_DCtx*)> context(ZSTD_createDCtx(),
                                                                                     &ZSTD_freeDCtx);
  if (!context) throw std::bad_alloc();  // it must not pass for damage
  return ZSTD_decompress_usingDDict(context.get(), value.data(), value.size(), frame.data(), frame.size(),
                                    prepared_.get()) == value.size();
}

}  // namespace dkv::lmdb
