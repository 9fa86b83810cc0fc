#include "messages/admin/epoch_comparison.hpp"

#include <algorithm>

namespace dkv {

Position head_of(const EpochRanges& copy) {
  return copy.empty() ? Position{} : Position{copy.back().epoch, copy.back().last};
}

std::optional<Position> last_common(const EpochRanges& ours, const EpochRanges& theirs) {
  const auto has_names = [](const EpochRanges& all) { return !all.empty() && all.back().name != 0; };
  const bool is_named = has_names(ours) || has_names(theirs);
  for (auto mine = ours.rbegin(); mine != ours.rend(); ++mine) {
    std::optional<Seq> last;
    for (const EpochRange& range : theirs) {
      if (range.epoch != mine->epoch || range.first > range.last) continue;
      if (range.name != mine->name && range.name != 0 && mine->name != 0) continue;
      const Seq both = std::min(mine->last, range.last);
      if (both < std::max(mine->first, range.first) && !is_named) continue;
      last = std::max(last.value_or(both), both);
    }
    if (last) return Position{mine->epoch, *last};
  }
  return std::nullopt;
}

Truth has_unique_events(const EpochRanges& copy, const EpochRanges& other, Seq upto) {
  const Position head = head_of(copy);
  const Seq needed = std::min(upto, head.seq);
  if (needed == Seq{}) return Truth::no;
  if (other.empty()) return Truth::yes;
  if (const auto common = last_common(other, copy)) return common->seq < needed ? Truth::yes : Truth::no;
  const bool is_older = needed <= other.front().first && head.epoch <= other.front().epoch;
  return is_older ? Truth::unknown : Truth::yes;
}

}  // namespace dkv
