// An ordered list of puts and deletes that have not been applied yet, searchable by key.
//
// A batch is meant to be cleared and reused: a small one then allocates nothing.
#pragma once

#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "messages/frame.hpp"

namespace dkv {

class WriteBatch {
 public:
  WriteBatch() = default;
  WriteBatch(const WriteBatch&) = delete;
  WriteBatch& operator=(const WriteBatch&) = delete;

  /// The event's key and value must stay valid until clear(). Use keep() or copy() for temporaries.
  void add(const Event& event) {
    events_.push_back(event);
    bytes_ += event.key.size() + event.value.size();
    if (events_.size() > kMaxUnindexed) update_index();
  }
  /// Both return a view that is valid until clear().
  std::string_view keep(std::string bytes) { return kept_.emplace_back(std::move(bytes)); }
  std::string_view copy(std::string_view bytes);

  /// The index in events() of the key's last event.
  std::optional<std::size_t> find(std::string_view key) const { return empty() ? std::nullopt : search(key); }
  std::span<const Event> events() const { return events_; }
  bool empty() const { return events_.empty(); }
  /// The size of the keys and values.
  std::size_t bytes() const { return bytes_; }
  /// An upper bound on the size of the events in a frame.
  std::size_t frame_bytes() const;

  /// Changes with each clear().
  std::uint64_t number() const { return number_; }

  void clear();

 private:
  static constexpr std::size_t kMaxUnindexed = 8;   // up to here a linear search is faster
  static constexpr std::size_t kInlineBytes = 256;  // enough for a counter or a content type

  std::optional<std::size_t> search(std::string_view key) const;
  void update_index();

  std::vector<Event> events_;
  std::size_t bytes_ = 0;                          // of keys and values
  std::map<std::string_view, std::size_t> index_;  // covers the first indexed_ events
  std::size_t indexed_ = 0;
  std::deque<std::string> kept_;
  std::array<char, kInlineBytes> inline_{};
  std::size_t inline_used_ = 0;
  std::uint64_t number_ = 0;
};

}  // namespace dkv
