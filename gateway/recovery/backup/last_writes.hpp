// Remembers the last write of each key in a log, so that a second reading can skip the earlier ones.
// It takes 16 MiB, and ignores new keys once it has about a million.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <vector>

#include "messages/reserved/keys.hpp"

namespace dkv::backup {

/// Writes are numbered from 1, in the log's order.
class LastWrites {
 public:
  void note(const KeyHash& key, std::uint64_t write) {
    if (entries_.empty()) entries_.resize(kEntries);
    Entry* const entry = entry_for(key);
    if (entry == nullptr) return;
    std::copy_n(key.begin(), entry->hash.size(), entry->hash.begin());
    entry->write = static_cast<std::uint32_t>(std::min<std::uint64_t>(write, UINT32_MAX));
  }

  /// False also if that is unknown.
  bool is_superseded(const KeyHash& key, std::uint64_t write) {
    const Entry* const entry = entries_.empty() ? nullptr : entry_for(key);
    return entry != nullptr && write < entry->write;
  }

 private:
  struct Entry {
    std::array<char, 12> hash{};  // its start; the rest selects the entry
    std::uint32_t write = 0;      // 0: free
  };
  static constexpr std::size_t kEntries = std::size_t{1} << 20;
  static constexpr std::size_t kProbes = 16;

  /// The key's entry, or else a free one, or else nullptr.
  Entry* entry_for(const KeyHash& key) {
    std::uint32_t first = 0;
    std::memcpy(&first, key.data() + sizeof(Entry::hash), sizeof first);
    for (std::size_t probe = 0; probe < kProbes; ++probe) {
      Entry& entry = entries_[(first + probe) % kEntries];
      if (entry.write == 0 || std::equal(entry.hash.begin(), entry.hash.end(), key.begin())) return &entry;
    }
    return nullptr;
  }

  std::vector<Entry> entries_;
};

}  // namespace dkv::backup
