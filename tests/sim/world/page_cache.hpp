// The page cache in front of a simulated store. Keys hash to a few pages, which are evicted soon after they
// are loaded. Loading takes simulated time, on whichever thread does it.
#pragma once

#include <array>
#include <cstdint>
#include <string_view>
#include <xxhash.h>

#include "actors/runtime/cached_file.hpp"
#include "tests/sim/world/disk.hpp"
#include "tests/sim/world/random.hpp"

namespace dkv::sim {

/// Shared by all stores of a world.
struct ReadCosts {
  Duration usual{};  // of one load; zero: everything is cached
  bool is_main_thread = false;
  std::uint64_t loads = 0;
  std::uint64_t main_thread_waits = 0;
};

class SimPageCache : public CachedFile {
 public:
  SimPageCache(Random& random, Stopwatch& watch, ReadCosts& costs)
      : random_(random), watch_(watch), costs_(costs) {}

  static ByteRange page_of(std::string_view key) { return {XXH3_64bits(key.data(), key.size()) % kPages, 1}; }
  bool has(std::string_view key) const {
    return costs_.usual == Duration{} || watch_.now < evicted_at_[page_of(key).offset];
  }
  /// A page fault, if the key is not cached. The checkers read between turns, and for free.
  void touch(std::string_view key) {
    if (has(key) || !costs_.is_main_thread) return;
    ++costs_.main_thread_waits;
    const ByteRange page = page_of(key);
    finish_loading({&page, 1});
  }

  void start_loading(std::span<const ByteRange>) override {}
  bool finish_loading(std::span<const ByteRange> ranges) override {
    ++costs_.loads;
    watch_.spent += random_.between(costs_.usual / 2, costs_.usual);
    if (random_.chance(5'000)) watch_.spent += random_.between(Duration{50ms}, Duration{700ms});
    for (const ByteRange& range : ranges) {
      for (std::uint64_t page = range.offset; page < range.offset + range.size; ++page)
        evicted_at_[page] = watch_.now + watch_.spent + random_.between(Duration{100ms}, Duration{1s});
    }
    return true;
  }

 private:
  static constexpr std::uint64_t kPages = 8;

  Random& random_;
  Stopwatch& watch_;
  ReadCosts& costs_;
  std::array<TimePoint, kPages> evicted_at_{};
};

}  // namespace dkv::sim
