#include "actors/store/lmdb/value_sample.hpp"

#include <optional>

#include "actors/store/lmdb/record_encoder.hpp"
#include "actors/store/lmdb/scan_guard.hpp"

namespace dkv::lmdb {

namespace {
constexpr std::size_t kMinSampleBytes = std::size_t{256} << 10;
constexpr std::size_t kMaxSampleBytes = std::size_t{1} << 20;
constexpr std::size_t kMaxRecordsPerRange = 2048;
constexpr std::size_t kPagesPerSampleMemo = 64;
// A dictionary contains parts of the sample, so even random values seem to shrink by its size. It must save
// this part of the sample beyond that.
constexpr std::size_t kLeastSavedShare = 16;
}  // namespace

void ValueSample::add(std::string_view key, std::string_view value) {
  if (bytes_ >= kMaxSampleBytes || !RecordEncoder::may_compress(key, value.size())) return;
  keep(key, std::string(value));
}

void ValueSample::keep(std::string_view key, std::string value) {
  bytes_ += value.size();
  values_.push_back(std::move(value));
  origins_.push_back({std::string(key)});
}

/// Reserved and small records may fill most ranges. A second round gives their share to the others.
void ValueSample::add_stored() {
  if (bytes_ >= kMaxSampleBytes) return;
  const std::vector<SampledKey> starts = sample_keys(env_.get(), *env_.latest());
  const std::size_t count = values_.size();
  const std::size_t bytes = bytes_;
  const std::size_t useful = add_ranges(starts, (kMaxSampleBytes - bytes) / starts.size());
  if (useful == 0 || useful > starts.size() / 2) return;
  values_.resize(count);
  origins_.resize(count);
  bytes_ = bytes;
  add_ranges(starts, (kMaxSampleBytes - bytes) / useful);
}

/// Returns how many ranges had a value to add.
std::size_t ValueSample::add_ranges(const std::vector<SampledKey>& starts, std::size_t bytes_each) {
  std::size_t useful = 0;
  plain_bytes_ = saved_bytes_ = 0;
  for (std::size_t i = 0; i < starts.size(); ++i) {
    const std::size_t first = origins_.size();
    const std::string_view before = i + 1 < starts.size() ? std::string_view(starts[i + 1].key) : "";
    const Passed passed = add_range(starts[i].key, before, bytes_ + bytes_each);
    if (passed.records == 0) continue;
    const double weight = starts[i].records / static_cast<double>(passed.records);
    plain_bytes_ += weight * static_cast<double>(passed.plain_bytes);
    saved_bytes_ += weight * static_cast<double>(passed.saved_bytes);
    for (std::size_t k = first; k < origins_.size(); ++k) origins_[k].weight = weight;
    if (origins_.size() > first) ++useful;
  }
  return useful;
}

/// An empty bound is that end of the tree.
ValueSample::Passed ValueSample::add_range(std::string_view from, std::string_view before,
                                           std::size_t until_bytes) {
  const CommitView& view = *env_.latest();
  const Cursor cursor(view.for_writer(), env_.trees().records);
  CheckMemo memo(kPagesPerSampleMemo);
  std::optional<ScanGuard> guard;
  if (const MappedTree* tree = view.mapped(Tree::records)) guard.emplace(*tree, memo, true);
  if (cursor.code() != 0 || (guard && !guard->seek(from))) return {};
  MDB_val name = to_val(from);
  MDB_val stored{};
  std::string buffer;
  Passed passed;
  for (MDB_cursor_op move = from.empty() ? MDB_FIRST : MDB_SET_RANGE;
       mdb_cursor_get(cursor.get(), &name, &stored, move) == 0; move = MDB_NEXT) {
    const std::string_view key = to_view(name);
    if ((guard && !guard->read()) || (!before.empty() && key >= before)) break;
    if (RecordEncoder::may_compress(key, value_size(to_view(stored)))) {
      const auto record = decode_record(key, to_view(stored), view.dictionary().get(), buffer);
      if (!record) break;
      keep(key, std::string(record->value));
    }
    passed.plain_bytes += plain_footprint(key.size(), value_size(to_view(stored)), env_.page_bytes());
    passed.saved_bytes += saved_bytes(key, to_view(stored), env_.page_bytes());
    if (++passed.records == kMaxRecordsPerRange || bytes_ >= until_bytes || (guard && !guard->step())) break;
  }
  return passed;
}

ValueSample::Trained ValueSample::train() const {
  DictionaryPtr dictionary = bytes_ < kMinSampleBytes ? nullptr : Dictionary::train(values_);
  if (!dictionary) return {};
  RecordEncoder encoder(true, dictionary.get());
  std::size_t shrunk = 0;
  double saved = 0;
  for (std::size_t i = 0; i < values_.size(); ++i) {
    const EncodedRecord record = encoder.encode({origins_[i].key, {}, values_[i], 0});
    shrunk += values_[i].size() - record.view.value.size();
    saved += origins_[i].weight * static_cast<double>(record.saved_bytes(env_.page_bytes()));
  }
  if (shrunk < dictionary->bytes().size() + bytes_ / kLeastSavedShare) return {};
  return {std::move(dictionary), plain_bytes_ - saved_bytes_, plain_bytes_ - saved};
}

}  // namespace dkv::lmdb
