#include "messages/reserved/epoch_list.hpp"

#include <algorithm>
#include <iterator>

#include "messages/codec/fields.hpp"
#include "messages/limits.hpp"

namespace dkv {

void list_fields(auto& io, Is<NamedEpoch> auto& m) {
  const auto fields = [&]() -> std::size_t {
    if (m.has_other_moves) return 7;
    return m.last_move != Epoch{} ? 6 : 5;
  };
  const std::size_t count = io.varying_array(fields());
  io.elements(m.epoch, m.name, m.after, m.is_cut);
  if (count >= 6) io.elements(m.last_move);
  if (count == 7) io.elements(m.has_other_moves);
  io.require(count == fields());
}

namespace {
constexpr std::size_t kMaxEpochListTokens = 1 + 8 * EpochList::kMaxEpochs;

bool follows(const NamedEpoch& next, const NamedEpoch& before) {
  return next.after.epoch == before.epoch && next.after.seq > before.after.seq;
}
}  // namespace

EpochList EpochList::decode(std::string_view bytes) {
  Unpacker in;
  if (!in.parse(bytes, kMaxEpochListTokens)) return {};
  std::vector<NamedEpoch> epochs;
  FieldReader reader(in);
  reader.elements(at_most(epochs, kMaxEpochs));
  if (!in.done()) return {};
  EpochList list;
  for (const NamedEpoch& epoch : epochs) {
    if (epoch.name == 0 || epoch.epoch <= epoch.after.epoch) return {};
    list.add(epoch);
  }
  return list;
}

std::string EpochList::encode() const {
  std::string bytes;
  Packer out(bytes);
  FieldWriter writer(out);
  writer.elements(at_most(epochs_, kMaxEpochs));
  return bytes;
}

void EpochList::add(const NamedEpoch& next) {
  if (!epochs_.empty() && !follows(next, epochs_.back())) epochs_.clear();
  if (epochs_.size() == kMaxEpochs) epochs_.erase(epochs_.begin());
  if (!epochs_.empty()) epochs_.back().last_move = {};
  epochs_.push_back(next);
}

EpochList EpochList::recent() const {
  EpochList list;
  list.epochs_.assign(
      epochs_.size() > kRecentEpochs ? std::prev(epochs_.end(), kRecentEpochs) : epochs_.begin(),
      epochs_.end());
  return list;
}

std::uint64_t EpochList::name_of(Epoch epoch) const {
  const auto found = std::ranges::find(epochs_, epoch, &NamedEpoch::epoch);
  return found == epochs_.end() ? 0 : found->name;
}

bool EpochList::has_other_moves_after(Position position) const {
  return std::ranges::any_of(epochs_, [&](const NamedEpoch& one) {
    // The current primary has saved the records of that position (N8). An earlier one may have lost its file.
    const bool is_saved = one.after == position && &one == &epochs_.back();
    return one.has_other_moves && one.epoch > position.epoch && !is_saved;
  });
}

Truth EpochList::lacks(Position position, std::uint64_t name) const {
  if (epochs_.empty() || position.epoch < epochs_.front().after.epoch) return Truth::unknown;
  const EpochRanges history = history_with({{epochs_.back().epoch, {}, Seq{UINT64_MAX}}});
  return has_unique_events({{position.epoch, position.seq, position.seq, name}}, history);
}

std::vector<EpochRange> EpochList::history_with(std::vector<EpochRange> log) const {
  std::vector<EpochRange> history;
  // Each entry tells where the epoch before it ended.
  for (const NamedEpoch& next : epochs_) {
    if (next.epoch > log.front().epoch) break;
    const Seq first = history.empty() ? next.after.seq : Seq{history.back().last.value + 1};
    history.push_back({next.after.epoch, first, next.after.seq});
  }
  if (name_of(log.front().epoch) != 0) {
    log.front().first = Seq{history.back().last.value + 1};
  } else {
    history.clear();  // the list does not reach the log
  }
  history.insert(history.end(), log.begin(), log.end());
  if (history.size() > kMaxLogEpochs) history.erase(history.begin(), std::prev(history.end(), kMaxLogEpochs));
  for (EpochRange& range : history) {
    const auto named = std::ranges::find(epochs_, range.epoch, &NamedEpoch::epoch);
    if (named == epochs_.end()) continue;
    range.name = named->name;
    range.is_cut = named->is_cut;
  }
  return history;
}

}  // namespace dkv
