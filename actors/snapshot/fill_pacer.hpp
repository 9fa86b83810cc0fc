// Decides when a replica may ask for the next piece of its fill, and measures how fast the fill advances. A
// piece is a chunk of a snapshot, or a batch of old events from the primary's log.
//
// Only what the shard held when the fill began is paced. Later events are never delayed, so a fill ends even
// if clients write faster than the limit.
#pragma once

#include <cstdint>
#include <optional>

#include "actors/runtime/time.hpp"
#include "messages/ids.hpp"

namespace dkv {

class FillPacer {
 public:
  struct Piece {
    std::uint64_t bytes = 0;
    std::uint64_t items = 0;  // records or events
    TimePoint asked_at{};
    Seq source_head{};  // the primary's last event when it answered
  };

  /// Takes the result of fill_rate(). A change also applies to the current wait.
  void set_rate(std::optional<std::uint64_t> rate);
  /// Call for each successful pull, with the primary's last event.
  void on_pull(Seq source_head);
  /// Call when a piece has been stored.
  void on_piece(const Piece& piece, TimePoint now);

  /// Whether a pull of the events after `head` is a paced piece.
  bool paces_log_after(Seq head) const { return rate_ && (!backlog_end_ || head < *backlog_end_); }
  /// The earliest time to ask for a paced piece. kNever during a pause.
  TimePoint next_at() const;
  /// Over the last few pieces. 0 until there have been two at the current rate.
  std::uint64_t items_per_minute() const;

 private:
  Duration rest_after(const Piece& piece, TimePoint now);

  std::optional<std::uint64_t> rate_;
  std::optional<Seq> backlog_end_;
  std::optional<Piece> last_;
  TimePoint written_until_{};  // the shard counts as being written
  TimePoint rested_at_{};
  std::optional<double> least_seconds_per_byte_;
  std::optional<TimePoint> measured_at_;
  double recent_items_ = 0;
  double recent_seconds_ = 0;
};

}  // namespace dkv
