#include "actors/store/lmdb/compression/dictionary_trainer.hpp"

#include <algorithm>
#include <tuple>

#include "actors/store/lmdb/compression/dictionary_file.hpp"
#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/writing/write_transaction.hpp"

namespace dkv::lmdb {

namespace {
// An attempt takes about a tenth of a second, so they become rarer while they fail.
constexpr std::uint64_t kMaxBytesBetweenAttempts = std::uint64_t{256} << 20;
// With less, the space belongs to the checkpoint.
constexpr std::uint64_t kLeastRoomForDictionary = std::uint64_t{1} << 20;

bool has_trained_dictionary(const Environment& env) {
  const DictionaryPtr& dictionary = env.latest()->dictionary();
  return dictionary && !dictionary->is_blank();
}
}  // namespace

Result<void> DictionaryTrainer::before_write(std::size_t bytes,
                                             const std::function<void(ValueSample&)>& add_values) {
  if (!env_.compresses() || has_trained_dictionary(env_)) return {};
  written_bytes_ += bytes;
  const bool has_blank = env_.latest()->dictionary() != nullptr;
  if ((has_blank && written_bytes_ < next_attempt_bytes_) || env_.room() < kLeastRoomForDictionary) return {};
  ValueSample sample;
  add_values(sample);
  sample.add_stored(env_);
  const DictionaryPtr dictionary = sample.train();
  if (dictionary->is_blank()) {
    next_attempt_bytes_ = written_bytes_ + std::min(written_bytes_, kMaxBytesBetweenAttempts);
    if (has_blank) return {};
  }
  std::ignore = update_dictionary_file(env_.folder(), dictionary);  // each scrub repeats it
  return commit_dictionary(env_, *dictionary);
}

Result<void> commit_dictionary(Environment& env, const Dictionary& dictionary) {
  DKV_ASSERT(!has_trained_dictionary(env));
  WriteTransaction txn(env);
  if (txn.code() != 0) return failure("cannot start a write transaction", txn.code());
  if (const int code = txn.put_meta(kDictionaryEntry, encode_dictionary(dictionary)); code != 0)
    return txn.failure("cannot write the compression dictionary", code);
  return txn.commit();
}

}  // namespace dkv::lmdb
