// A large frame is published in pieces, and then announced by a heartbeat. Pieces have a topic of their own.
// Whoever lacks one, or does not subscribe to them, pulls the frame. The format is in messages/README.md.
#pragma once

#include <cstddef>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/flow/budget.hpp"
#include "messages/frame.hpp"

namespace dkv {

struct FramePiece {
  std::string header;
  std::string_view bytes;  // of the frame
};

/// Takes a frame, or its topic.
std::string piece_topic_of(std::string_view frame);
bool is_piece_header(std::string_view header);
/// The first piece is at most 1 KiB, so that a subscriber can start to time the frame at once on any link.
std::vector<FramePiece> pieces_of_frame(std::string_view frame, std::size_t piece_bytes);
/// A heartbeat with the position at which the frame ends. Requires a valid frame.
FrameBytes announcement_of(const FrameBytes& frame);

/// Joins the pieces from one publisher, which sends one frame at a time.
class FrameAssembler {
 public:
  /// A frame that does not fit into `budget` is dropped.
  explicit FrameAssembler(BudgetPtr budget) : memory_(std::move(budget)) {}

  /// Returns the frame that this piece completes, or null. It is unchecked: only its checksum shows that all
  /// pieces were its own. A piece out of order drops the frame.
  FrameBytes add(std::string_view header, std::string_view bytes);
  void clear();

 private:
  Reservation memory_;  // the size of the whole frame
  std::string frame_;
};

}  // namespace dkv
