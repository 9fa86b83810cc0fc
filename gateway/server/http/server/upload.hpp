// A request whose body needs a reservation or comes in chunks, from its head to its answer.
//
// It reserves memory for the whole body before it reads it, so no two can wait for each other. Without a
// length, that is the largest body, or a spool if that much is not free. A slow one can move to a spool too.
// A spooled body reserves memory when it is whole, or when the spool fails.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "gateway/server/http/limits/body_space.hpp"
#include "gateway/server/http/protocol/chunked_body.hpp"
#include "gateway/server/http/protocol/head.hpp"

namespace dkv::http {

class Upload {
 public:
  /// `length` is the body's, or nothing for chunks. `gate` must outlive it.
  Upload(std::string_view head, std::optional<std::size_t> length, const HeadLimits& limits, Gate& gate,
         SenderId sender);

  BodySpace& space() { return space_; }
  /// Whether receiving it would take too long for the event loop.
  bool is_slow_to_receive() const { return chunks_ || max_bytes_ > kSmallBytes || space_.spool() != nullptr; }

  /// The reservation that it needs before it can go on, if any.
  Need need() const;
  /// Takes what need() has asked for. Returns false if the spooled bytes are lost.
  bool move_to_memory(Reservation memory);
  /// Whether it is still arriving, and others wait for its memory.
  bool should_spool() const { return space_.memory() && !is_whole() && space_.should_spool(); }
  /// Gives the memory back, if a spool can be had.
  void move_to_spool(SpoolFolder& folder) { start_spool(folder, SpoolFolder::IfFull::revoke); }
  /// Instead of waiting for need(), a body of unknown length finds its length in a spool. Returns whether it
  /// has got one.
  bool measure_in_spool(SpoolFolder& folder);

  /// Says how many of `bytes` belong to the body, or why it is refused. Requires !need().
  std::variant<std::size_t, Refusal> take(std::string_view bytes);
  bool is_whole() const { return chunks_ ? chunks_->is_whole() : received_ == max_bytes_; }
  std::size_t received_bytes() const { return received_; }

  std::string_view head() const { return head_; }
  /// Requires is_whole() and !need().
  std::string_view body() const { return bytes_; }
  std::string_view trailer() const { return chunks_ ? chunks_->trailer() : std::string_view(); }
  /// Once the body has been copied. The reservation then stands for the copy.
  void free_body() { std::string().swap(bytes_); }

  bool is_held_back = false;  // its client waits for "100 Continue"
  /// It has waited long. A close cannot be seen behind an unread body, so one that follows this body means
  /// that the client has given up.
  bool may_be_given_up = false;

 private:
  bool start_spool(SpoolFolder& folder, SpoolFolder::IfFull if_full);

  const std::string head_;
  const std::size_t max_bytes_;
  std::optional<ChunkedBody> chunks_;
  BodySpace space_;
  std::string bytes_;  // beside a spool, only what that has failed to take
  std::size_t received_ = 0;
};

}  // namespace dkv::http
