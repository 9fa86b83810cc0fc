#include "actors/store/lmdb/compression/record_sample.hpp"

#include <algorithm>
#include <cstdint>
#include <optional>
#include <random>
#include <string>
#include <vector>

#include "actors/store/lmdb/format/store_format.hpp"
#include "actors/store/lmdb/space/leaf_sample.hpp"

namespace dkv::lmdb {

namespace {

constexpr int kLeavesPerSample = 512;
// If those have missed the large values, and these take at least this part of the store.
constexpr int kLeavesPerDenseSample = 4096;
constexpr std::size_t kNotableOverflowShare = 8;
constexpr double kPagesPerSample = 512;
constexpr double kValueBytesPerSample = 4 << 20;
constexpr std::size_t kMaxRecordsPassedByCursor = 250'000;
// Leaves space for the longest record header.
constexpr std::size_t kMaxCompressibleRecordBytes = kMaxCompressedValueBytes + 2 * kRecordHeaderBytes;

enum class SamplePurpose : std::uint8_t { training, estimate };

class RecordSampler {
 public:
  RecordSampler(const Environment& env, SamplePurpose purpose, const SampleVisitor& visit)
      : env_(env),
        view_(*env.latest()),
        tree_(view_.mapped(Tree::records)),
        purpose_(purpose),
        visit_(visit) {
    mdb_env_get_fd(env.get(), &file_);
  }

  void run() {
    if (sizes().ms_entries == 0) return;
    if (tree_ == nullptr) return visit_by_cursor();
    visit_leaves();
    if (purpose_ == SamplePurpose::estimate && sizes().ms_overflow_pages > 0) visit_overflow_pages();
  }

 private:
  struct Leaf {
    std::uint32_t number = 0;
    double weight = 0;               // how many leaves it stands for
    std::size_t value_bytes = 0;     // that a visit of all its records would read
    std::size_t overflow_pages = 0;  // of all its values
  };

  const MDB_stat& sizes() const { return view_.sizes(Tree::records); }
  std::size_t pages_for(std::size_t stored_bytes) const {
    return (lmdb_layout::kPageHeaderBytes + stored_bytes - 1) / env_.page_bytes() + 1;
  }
  double next_fraction() { return std::uniform_real_distribution<double>()(random_); }

  std::vector<std::string_view> nodes_of(std::string_view page, std::uint32_t number) const;
  bool reads_large_value(std::string_view node) const;
  Leaf describe(const LeafSample& sample) const;
  std::vector<Leaf> choose_leaves(int count) const;
  bool misses_large_values(const std::vector<Leaf>& leaves) const;
  void visit_leaves();
  void visit_node(std::string_view node, double weight);
  void visit_record(std::string_view key, std::string_view stored, double weight);
  void visit_overflow_pages();
  void visit_page(std::uint64_t number);
  std::string read_value_around(std::uint64_t number, std::string_view page) const;
  void visit_by_cursor();

  const Environment& env_;
  const CommitView& view_;
  const MappedTree* tree_;
  const SamplePurpose purpose_;
  const SampleVisitor& visit_;
  mdb_filehandle_t file_ = -1;
  std::mt19937 random_{static_cast<unsigned>(purpose_)};
  std::string buffer_;
};

bool has_large_value(std::string_view node) {
  return lmdb_layout::u16(node, lmdb_layout::kNodeFlagsAt) == lmdb_layout::kOnOverflowPages;
}

/// Of a leaf's node.
std::size_t stored_size_of(std::string_view node) { return lmdb_layout::u32(node, 0); }

bool starts_with_header(std::string_view page, std::uint64_t number, std::uint16_t flags) {
  return lmdb_layout::u64(page, 0) == number && lmdb_layout::u16(page, lmdb_layout::kFlagsAt) == flags;
}

/// None unless it is a sound leaf that is in use.
std::vector<std::string_view> RecordSampler::nodes_of(std::string_view page, std::uint32_t number) const {
  using namespace lmdb_layout;
  if (page.empty() || tree_->is_foreign(number) || check_page(page, number, true, {}, KeyOrder::bytes))
    return {};
  std::vector<std::string_view> nodes(node_count(page));
  for (std::size_t i = 0; i < nodes.size(); ++i) nodes[i] = node_at(page, i);
  return nodes;
}

bool RecordSampler::reads_large_value(std::string_view node) const {
  return purpose_ == SamplePurpose::training && stored_size_of(node) <= kMaxCompressibleRecordBytes;
}

RecordSampler::Leaf RecordSampler::describe(const LeafSample& sample) const {
  Leaf leaf{sample.number};
  for (const std::string_view node : nodes_of(sample.page, sample.number)) {
    if (has_large_value(node)) {
      leaf.overflow_pages += pages_for(stored_size_of(node));
      if (reads_large_value(node)) leaf.value_bytes += stored_size_of(node);
    } else {
      leaf.value_bytes += value_size(lmdb_layout::payload_of(node));
    }
  }
  return leaf;
}

std::vector<RecordSampler::Leaf> RecordSampler::choose_leaves(int count) const {
  const double offset = purpose_ == SamplePurpose::training ? 0.25 : 0.75;
  std::vector<Leaf> leaves;
  for (int i = 0; i < count; ++i) {
    const auto sample = sample_leaf(file_, *tree_, (i + offset) / count);
    if (!sample) continue;
    if (leaves.empty() || leaves.back().number != sample->number) leaves.push_back(describe(*sample));
    leaves.back().weight += sample->weight / count;
  }
  return leaves;
}

bool RecordSampler::misses_large_values(const std::vector<Leaf>& leaves) const {
  double explained = 0;
  for (const Leaf& leaf : leaves) explained += leaf.weight * static_cast<double>(leaf.overflow_pages);
  return sizes().ms_overflow_pages > sizes().ms_leaf_pages / kNotableOverflowShare &&
         2 * explained < static_cast<double>(sizes().ms_overflow_pages);
}

/// Each record of the store has the same chance, so each kind of value gets its share of the bytes.
void RecordSampler::visit_leaves() {
  std::vector<Leaf> leaves = choose_leaves(kLeavesPerSample);
  if (purpose_ == SamplePurpose::training && misses_large_values(leaves))
    leaves = choose_leaves(kLeavesPerDenseSample);
  double all_bytes = 1;
  for (const Leaf& leaf : leaves) all_bytes += leaf.weight * static_cast<double>(leaf.value_bytes);
  for (const Leaf& leaf : leaves) {
    const double chance = std::min(1.0, leaf.weight * kValueBytesPerSample / all_bytes);
    const std::string page = read_pages(file_, *tree_, leaf.number);
    for (const std::string_view node : nodes_of(page, leaf.number)) {
      if (next_fraction() < chance) visit_node(node, leaf.weight / chance);
    }
  }
}

void RecordSampler::visit_node(std::string_view node, double weight) {
  using namespace lmdb_layout;
  if (!has_large_value(node)) return visit_record(key_of(node), payload_of(node), weight);
  if (!reads_large_value(node)) return visit_({key_of(node), {}, node_bytes(node, true), false, weight});
  const std::size_t size = stored_size_of(node);
  const std::string pages = read_pages(file_, *tree_, u64(payload_of(node), 0), pages_for(size));
  if (!pages.empty())
    visit_record(key_of(node), std::string_view(pages).substr(kPageHeaderBytes, size), weight);
}

void RecordSampler::visit_record(std::string_view key, std::string_view stored, double weight) {
  const std::size_t page_bytes = env_.page_bytes();
  const std::size_t footprint =
      plain_footprint(key.size(), value_size(stored), page_bytes) - saved_bytes(key, stored, page_bytes);
  SampledRecord sampled{key, {}, footprint, footprint > page_bytes, weight};
  if (RecordEncoder::may_compress(key, value_size(stored))) {
    const auto record = decode_record(key, stored, view_.dictionary().get(), buffer_);
    if (!record) return;
    sampled.value = record->value;
  }
  visit_(sampled);
}

/// Takes one page at random from each stretch of the pages that the large trees use.
void RecordSampler::visit_overflow_pages() {
  std::size_t used = 0;
  for (const Tree tree : {Tree::records, Tree::expiry}) {
    const MDB_stat& about = view_.sizes(tree);
    used += about.ms_branch_pages + about.ms_leaf_pages + about.ms_overflow_pages;
  }
  const double stretch = std::max(1.0, static_cast<double>(used) / kPagesPerSample);
  const std::uint64_t end = tree_->file.size() / tree_->page_bytes;
  double passed = 0;
  double taken = 0;
  double next = next_fraction() * stretch;
  for (std::uint64_t number = 0; number < end && taken < kPagesPerSample; ++number) {
    if (tree_->is_foreign(number) || ++passed <= next) continue;
    visit_page(number);
    next = (++taken + next_fraction()) * stretch;
  }
}

void RecordSampler::visit_page(std::uint64_t number) {
  using namespace lmdb_layout;
  const std::string page = read_pages(file_, *tree_, number);
  if (page.empty() || starts_with_header(page, number, kLeafPage) ||
      starts_with_header(page, number, kBranchPage))
    return;
  const std::string pages = read_value_around(number, page);
  const std::string_view value = pages.empty() ? std::string_view()
                                               : guess_value(std::string_view(pages).substr(kPageHeaderBytes),
                                                             view_.dictionary().get(), buffer_);
  if (!RecordEncoder::may_compress({}, value.size())) return visit_({{}, {}, page.size(), true, 1});
  visit_(
      {{}, value, pages.size(), true, static_cast<double>(page.size()) / static_cast<double>(pages.size())});
}

/// All pages of the value that `page` belongs to. Only the first one has a header. Empty if the value is too
/// large to be compressed.
std::string RecordSampler::read_value_around(std::uint64_t number, std::string_view page) const {
  using namespace lmdb_layout;
  const std::size_t most = pages_for(kMaxCompressibleRecordBytes);
  const std::size_t reach =
      starts_with_header(page, number, kOverflowPage) ? 1 : std::min<std::size_t>(most, number + 1);
  const std::string earlier = read_pages(file_, *tree_, number + 1 - reach, reach);
  for (std::size_t back = 0; back < reach && !earlier.empty(); ++back) {
    const std::string_view first = std::string_view(earlier).substr((reach - 1 - back) * page.size());
    if (!starts_with_header(first, number - back, kOverflowPage)) continue;
    const std::size_t count = u32(first, kLowerAt);
    return count > back && count <= most ? read_pages(file_, *tree_, number - back, count) : std::string();
  }
  return {};
}

void RecordSampler::visit_by_cursor() {
  const std::size_t count = std::min(sizes().ms_entries, kMaxRecordsPassedByCursor);
  const double share = static_cast<double>(count) / static_cast<double>(sizes().ms_entries);
  const auto all_bytes = static_cast<double>(
      (sizes().ms_leaf_pages + sizes().ms_overflow_pages) * env_.page_bytes() + view_.saved_bytes());
  const double chance = std::min(1.0, kValueBytesPerSample / (share * all_bytes));
  const Cursor cursor(view_.for_writer(), env_.trees().records);
  MDB_val key{};
  MDB_val stored{};
  for (std::size_t i = 0; i < count; ++i) {
    if (cursor.code() != 0 || mdb_cursor_get(cursor.get(), &key, &stored, MDB_NEXT) != 0) return;
    if (next_fraction() < chance) visit_record(to_view(key), to_view(stored), 1 / (share * chance));
  }
}

}  // namespace

void sample_for_training(const Environment& env, const SampleVisitor& visit) {
  RecordSampler(env, SamplePurpose::training, visit).run();
}

void sample_for_estimate(const Environment& env, const SampleVisitor& visit) {
  RecordSampler(env, SamplePurpose::estimate, visit).run();
}

}  // namespace dkv::lmdb
