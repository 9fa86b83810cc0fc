// Large messages between two nodes travel in pieces, so that heartbeats and leases pass them on a slow link.
//
// The receiver says which pieces have come. How long that takes shows how much waits on the way, in this
// machine's buffers or in the network's: the sender lets no more be under way than delays others by some tens
// of milliseconds. A message of which a piece was lost is lost.
#pragma once

#include <array>
#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <string>
#include <vector>

#include "actors/runtime/time.hpp"
#include "messages/peer/peer.hpp"

namespace dkv::runtime {

/// Questions are repeated after this time at the earliest.
inline constexpr Duration kSlowAnswer = 300ms;

/// Messages of up to so many bytes travel as they are.
inline constexpr std::size_t kSmallestPiece = std::size_t{16} << 10;

/// Which question a message answers; zeros: none.
using Question = std::array<std::uint64_t, 4>;

/// The large messages that wait for one node, or are on their way.
class PieceSender {
 public:
  /// False when too many bytes wait. A second answer to a question whose answer is here already is left out.
  /// So is one that comes just after a slow answer has arrived: its question was repeated before that.
  bool add(std::string message, const Question& question, TimePoint now);
  /// The next piece that may leave now. It counts as sent.
  std::optional<peer::Piece> next(TimePoint now);
  void got(const peer::PieceReceipt& receipt, TimePoint now);
  /// Call it after got(). The questions whose answers have been waiting or in transit for a while, a few
  /// times a second. Empty unless a piece has just arrived.
  std::vector<Question> report_slow_answers(TimePoint now);
  /// The connection was lost, and all that was on its way.
  void clear();

 private:
  struct Message {
    std::uint64_t number;
    std::string bytes;
    Question question;
    TimePoint added_at;
    TimePoint began = kNever;  // when its first piece left
    std::size_t sent = 0;
  };
  struct Sent {
    peer::PieceReceipt receipt;  // that it waits for
    std::size_t size;
    TimePoint at;
    std::uint64_t received_before;
  };

  void give_up_lost(TimePoint now);
  void adapt(const Sent& piece, TimePoint now);

  std::deque<Message> messages_;                 // until the receipt for the last piece
  std::map<Question, TimePoint> just_answered_;  // slowly, and when
  std::size_t waiting_bytes_ = 0;
  std::uint64_t last_number_ = 0;

  std::deque<Sent> under_way_;
  std::size_t under_way_bytes_ = 0;
  std::size_t window_ = kSmallestPiece;  // with so many, no more may be
  bool is_window_full_ = false;          // more would be
  std::uint64_t received_ = 0;           // bytes, in all
  Duration least_delay_{};
  TimePoint last_receipt_at_{};
  TimePoint reported_at_{};
};

/// The large message that comes from one node.
class PieceReceiver {
 public:
  /// The whole message with its last piece. `receipt` is what to answer, if anything.
  std::optional<std::string> take(const peer::Piece& piece, std::optional<peer::PieceReceipt>& receipt);
  /// Call it for each piece. True about twice a second while pieces keep coming.
  bool is_notice_due(TimePoint now);
  void clear() { std::string().swap(bytes_); }  // frees the memory too

 private:
  std::uint64_t number_ = 0;
  std::string bytes_;
  TimePoint noticed_at_{};
};

}  // namespace dkv::runtime
