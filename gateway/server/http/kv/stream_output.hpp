// The bytes that an event stream has yet to send. Large events are shared with the other streams, so that a
// value costs its memory, and the time to copy it, only once.
#pragma once

#include <cstddef>
#include <list>
#include <memory>
#include <string>
#include <string_view>

#include "actors/flow/budget.hpp"

namespace dkv::http {

struct EventText {
  std::string bytes;
  std::weak_ptr<Reservation> charge{};  // lasts while any stream has the bytes queued
};

class StreamOutput {
 public:
  void append(std::string_view bytes);
  /// Keeps a reference to a large text, and copies a small one. The first stream that keeps it charges it to
  /// its sender, for all of them.
  void append(const std::shared_ptr<EventText>& text, const BudgetPtr& budget, SenderId sender);

  /// The next bytes to send; empty if there are none. Valid until the next change, and never shorter until
  /// consume(), as TLS requires of a repeated write.
  std::string_view front() const;
  /// Requires `bytes <= front().size()`.
  void consume(std::size_t bytes);
  /// The bytes that it keeps in memory, shared or not.
  std::size_t size() const { return size_; }
  /// Those that append() has not charged.
  std::size_t own_size() const { return own_size_; }

 private:
  struct Piece {
    std::shared_ptr<const EventText> text;
    std::shared_ptr<Reservation> charge{};  // null unless it is shared
  };

  std::list<Piece> pieces_;  // none is empty
  std::string tail_;         // follows them
  std::size_t sent_ = 0;     // of the first piece, or else of the tail
  std::size_t size_ = 0;
  std::size_t own_size_ = 0;
};

}  // namespace dkv::http
