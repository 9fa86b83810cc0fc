// For queues that pass their items from one thread to another in batches.
#pragma once

#include <iterator>
#include <vector>

namespace dkv {

/// Appends `newer` to `older` and empties it. If `older` is empty, only the buffers are swapped.
template <class Item>
void move_behind(std::vector<Item>& older, std::vector<Item>& newer) {
  if (older.empty()) return older.swap(newer);
  std::move(newer.begin(), newer.end(), std::back_inserter(older));
  newer.clear();
}

}  // namespace dkv
