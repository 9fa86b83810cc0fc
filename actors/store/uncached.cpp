#include "actors/store/uncached.hpp"

#include <algorithm>

namespace dkv {

bool Uncached::load() {
  if (empty()) return true;
  merge_ranges(needed);
  merge_ranges(ahead);
  file->start_loading(needed);
  file->start_loading(ahead);
  return file->finish_loading(needed);
}

void merge_ranges(std::vector<ByteRange>& ranges) {
  if (ranges.empty()) return;
  std::sort(ranges.begin(), ranges.end());
  auto last = ranges.begin();
  for (auto next = last + 1; next != ranges.end(); ++next) {
    if (next->offset <= last->offset + last->size) {
      last->size = std::max(last->size, next->offset + next->size - last->offset);
    } else {
      *++last = *next;
    }
  }
  ranges.erase(last + 1, ranges.end());
}

}  // namespace dkv
