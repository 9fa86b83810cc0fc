#include "actors/store/lmdb/compression/value_sample.hpp"

#include <algorithm>
#include <span>

#include "actors/store/lmdb/compression/record_encoder.hpp"
#include "actors/store/lmdb/compression/record_sample.hpp"

namespace dkv::lmdb {

namespace {
constexpr double kMinBytesForTraining = 256 << 10;
constexpr std::size_t kMaxSampleBytes = std::size_t{1} << 20;
// The trainer needs many samples, so a long value counts as several.
constexpr std::size_t kMaxTrainingPieceBytes = std::size_t{8} << 10;
// A dictionary contains parts of its samples, so even random ones seem to shrink. It is tested on this part
// of the pieces, which it has not seen.
constexpr std::size_t kTestPieceShare = 8;
// It must save this part of what they take without it.
constexpr std::size_t kLeastDictionaryGainShare = 100;

std::size_t encoded_bytes_of(std::span<const std::string_view> values, const Dictionary& dictionary) {
  RecordEncoder encoder(false, &dictionary);
  std::size_t bytes = 0;
  for (const std::string_view value : values) bytes += encoder.encode({{}, {}, value, 0}).view.value.size();
  return bytes;
}
}  // namespace

/// Weighted reservoir sampling, with ranks from an exponential distribution.
void ValueSample::add(std::string_view key, std::string_view value, double weight) {
  if (!RecordEncoder::may_compress(key, value.size())) return;
  offered_bytes_ += weight * static_cast<double>(value.size());
  for (std::size_t at = 0; at < value.size(); at += kMaxTrainingPieceBytes) {
    const double rank = std::exponential_distribution<double>(weight)(random_);
    if (kept_bytes_ >= kMaxSampleBytes && rank >= pieces_.front().rank) continue;
    pieces_.push_back({rank, std::string(value.substr(at, kMaxTrainingPieceBytes))});
    kept_bytes_ += pieces_.back().bytes.size();
    std::ranges::push_heap(pieces_, {}, &Piece::rank);
    while (kept_bytes_ - pieces_.front().bytes.size() >= kMaxSampleBytes) {
      kept_bytes_ -= pieces_.front().bytes.size();
      std::ranges::pop_heap(pieces_, {}, &Piece::rank);
      pieces_.pop_back();
    }
  }
}

void ValueSample::add_stored(const Environment& env) {
  sample_for_training(env, [&](const SampledRecord& one) { add(one.key, one.value, one.weight); });
}

DictionaryPtr ValueSample::train() {
  DictionaryPtr blank = Dictionary::blank();
  if (offered_bytes_ < kMinBytesForTraining) return blank;
  std::vector<std::string_view> pieces;
  pieces.reserve(pieces_.size());
  for (const Piece& piece : pieces_) pieces.emplace_back(piece.bytes);
  std::shuffle(pieces.begin(), pieces.end(), random_);
  const auto tests = std::span(pieces).first(pieces.size() / kTestPieceShare);
  DictionaryPtr trained = Dictionary::train(std::span(pieces).subspan(tests.size()));
  if (!trained) return blank;
  const std::size_t without = encoded_bytes_of(tests, *blank);
  return encoded_bytes_of(tests, *trained) < without - without / kLeastDictionaryGainShare ? trained : blank;
}

}  // namespace dkv::lmdb
