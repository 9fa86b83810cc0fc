// Ranges of keys in which a copy has no record. A memtable keeps each delete until its checkpoint, so a scan
// of a drained queue would pass them all, every time. Instead it notes the range here, and the next scan
// seeks to its end. Forgetting a range costs only time.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dkv {

class EmptyRanges {
 public:
  /// Enough for the gaps between the keys of a prefix read. They take 2 MiB with the longest keys.
  static constexpr std::size_t kMaxRanges = 2048;

  /// A scan looks for a known range after this many removed keys in a row. It costs about as much to seek.
  static constexpr std::size_t kKeysPerSeek = 64;

  /// Leads one scan past the known ranges, and finds new ones. Bounds are those of Store::scan_cached(). No
  /// record may be written meanwhile, and the keys that it is given must stay valid.
  class Scan {
   public:
    Scan(EmptyRanges& known, std::string_view from, bool is_up);

    /// Where the scan starts, and then where it continues after add_removed() has returned false.
    std::optional<std::string_view> take_seek() { return std::exchange(seek_, std::nullopt); }
    /// The next key is removed. Returns false if the scan should seek.
    bool add_removed(std::string_view key);
    /// The next key has a record.
    void add_record() {
      if (removed_ >= kKeysPerSeek) keep_range();
      removed_ = 0;
      first_ = {};
    }
    /// Call it only if the scan has succeeded, since damage could have hidden a record.
    void finish();

   private:
    /// A place between two keys: directly before `key`, or directly after it.
    struct Bound {
      std::string_view key;
      bool is_after = false;
      std::string text() const { return std::string(key).append(is_after ? 1 : 0, '\0'); }
    };
    bool seek_past(std::string_view from);
    void keep_range();

    EmptyRanges& known_;
    bool is_up_;
    std::optional<std::string_view> seek_;
    std::size_t removed_ = 0;  // keys since the last record; a known range counts as many
    Bound first_;              // of these, in the scan's direction
    Bound last_;
    std::vector<std::pair<std::string, std::string>> found_;
  };

  /// The key has a record now.
  void split(std::string_view key) {
    if (!ranges_.empty()) split_range(key);
  }
  void clear() { ranges_.clear(); }

 private:
  void add(std::string low, std::string high);
  void split_range(std::string_view key);

  std::map<std::string, std::string, std::less<>> ranges_;  // high by low; they do not touch
};

}  // namespace dkv
