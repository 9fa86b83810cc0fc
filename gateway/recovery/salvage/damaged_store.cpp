#include "gateway/recovery/salvage/damaged_store.hpp"

#include <algorithm>
#include <utility>

#include "actors/store/lmdb/format/store_format.hpp"
#include "gateway/recovery/salvage/salvage_walker.hpp"

namespace dkv {

namespace {

/// One committed state, and what it says of itself.
struct Checkpoint {
  SalvageWalker walker;
  std::optional<SalvageWalker::Tree> records{};
  std::optional<Position> applied{};
  Position reached{};
  std::optional<Import> import{};
  lmdb::DictionaryPtr dictionary{};

  /// Takes an entry of the database "meta".
  void learn(std::string_view key, std::string_view value) {
    if (key == "applied" && !applied) applied = decode_position(value);
    if (key == "reached") reached = decode_position(value).value_or(reached);
    if (key == "import" && !import) import = decode_import(value);
    if (key != kDictionaryEntry || dictionary) return;
    if (const auto bytes = decode_dictionary(value)) dictionary = lmdb::Dictionary::load(*bytes);
  }
  bool is_described() const { return records && applied; }
};

std::optional<Checkpoint> read_checkpoint(const File& file, std::uint64_t meta_page) {
  auto walker = SalvageWalker::open(file, meta_page);
  if (!walker) return std::nullopt;
  Checkpoint found{std::move(*walker)};
  if (const auto meta = found.walker.find_tree("meta")) {
    found.walker.walk(
        *meta, {.accepts = [](std::string_view, std::string_view) { return true; },
                .take = [&](std::string_view key, std::string_view value, bool) { found.learn(key, value); },
                .gap = [] {}});
  }
  found.records = found.walker.find_tree("records");
  return found;
}

/// LMDB keeps the pages of the last two transactions.
std::optional<Checkpoint> choose_checkpoint(const File& file, Seq log_begin) {
  auto newer = read_checkpoint(file, 0);
  auto older = read_checkpoint(file, 1);
  if (!newer || !older) return newer ? std::move(newer) : std::move(older);
  // Positions have checksums, and transaction numbers have none.
  const bool differ = newer->applied && older->applied && newer->applied != older->applied;
  if (differ ? newer->applied < older->applied : newer->walker.transaction() < older->walker.transaction())
    std::swap(newer, older);
  if (newer->is_described() || !older->is_described()) return newer;
  if (older->applied->seq >= log_begin || (!newer->records && !newer->walker.knows_free_pages()))
    return older;
  return newer;
}

class RangeTracker {
 public:
  void gap() {
    if (!std::exchange(is_open_, true)) lost_.push_back({last_, std::nullopt});
  }
  void intact(std::string_view key) {
    last_ = key;
    if (std::exchange(is_open_, false)) lost_.back().before = last_;
  }
  void forget_gaps() {
    lost_.clear();
    is_open_ = false;
  }
  std::vector<LostRange>& lost() { return lost_; }

 private:
  std::vector<LostRange> lost_;
  std::optional<std::string> last_;
  bool is_open_ = false;
};

}  // namespace

StoreRemains read_damaged_store(const File& file, Seq log_begin,
                                const std::function<void(const RecordView&)>& take,
                                const lmdb::DictionaryPtr& spare_dictionary) {
  auto checkpoint = choose_checkpoint(file, log_begin);
  if (!checkpoint) return {.applied = std::nullopt, .reached = {}, .lost = {LostRange{}}};
  RangeTracker ranges;
  std::uint64_t count = 0;
  const lmdb::DictionaryPtr dictionary = checkpoint->dictionary ? checkpoint->dictionary : spare_dictionary;
  std::string buffer;
  const auto decode = [&](std::string_view key, std::string_view value) {
    return decode_record(key, value, dictionary.get(), buffer);
  };
  const SalvageWalker::Visitor visitor{
      .accepts = [&](std::string_view key, std::string_view value) { return decode(key, value).has_value(); },
      .take =
          [&](std::string_view key, std::string_view value, bool is_placed) {
            ++count;
            if (is_placed) ranges.intact(key);
            take(*decode(key, value));
          },
      .gap = [&] { ranges.gap(); }};
  checkpoint->records ? checkpoint->walker.walk(*checkpoint->records, visitor) : ranges.gap();
  if (!ranges.lost().empty()) {
    SalvageWalker::Visitor all_trees = visitor;
    all_trees.accepts = [&](std::string_view key, std::string_view value) {
      if (visitor.accepts(key, value)) return true;
      checkpoint->learn(key, value);
      return false;
    };
    checkpoint->walker.walk_unvisited(all_trees);
  }
  if (checkpoint->records && count == checkpoint->records->entries) ranges.forget_gaps();
  // The rest of an unfinished walker transfer never arrived.
  if (checkpoint->import && !checkpoint->import->ended) ranges.gap();
  StoreRemains remains{
      .applied = checkpoint->applied, .reached = checkpoint->reached, .lost = std::move(ranges.lost())};
  if (checkpoint->import) remains.reached = std::max(remains.reached, checkpoint->import->until);
  remains.is_partial = checkpoint->import.has_value();
  const bool is_all_lost = count == 0 && !remains.lost.empty();
  if (!remains.applied && !is_all_lost) remains.applied = Position{};
  return remains;
}

}  // namespace dkv
