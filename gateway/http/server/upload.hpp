// A request whose body is large or comes in chunks, from its head to its answer.
//
// A large body takes room for all of it before it is read, so no two can wait for each other. Without a
// length, that is room for the largest body, or a spool if that much is not free. A slow one can move to a
// spool too. A spooled body takes room when it is whole, or when the spool fails.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <variant>

#include "gateway/http/server/byte_budget.hpp"
#include "gateway/http/server/chunked_body.hpp"
#include "gateway/http/server/head.hpp"
#include "gateway/http/server/spool.hpp"

namespace dkv::http {

class Upload {
 public:
  /// `length` is the body's, or nothing for chunks. `budget` must outlive it.
  Upload(std::string_view head, std::optional<std::size_t> length, const HeadLimits& limits,
         ByteBudget& budget);

  /// The room that it needs before it can go on, if any.
  Need need() const;
  /// Takes the room that need() has asked for. Returns false if the spooled bytes are lost.
  bool move_to_memory(ByteBudget::Share room);
  /// Whether it is still arriving, and others wait for its room.
  bool should_spool() const { return room_.is_wanted() && may_spool_ && !is_whole(); }
  /// Gives the room back, if a spool can be had. It tries only once.
  void move_to_spool(SpoolFolder& folder);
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
  /// Once the body has been copied. The room then stands for the copy.
  void free_body() { std::string().swap(bytes_); }

 private:
  bool start_spool(SpoolFolder& folder);

  const std::string head_;
  const std::size_t max_bytes_;
  ByteBudget& budget_;
  std::optional<ChunkedBody> chunks_;
  ByteBudget::Share room_;
  std::unique_ptr<Spool> spool_;  // has the bytes before `bytes_`
  std::string bytes_;
  std::size_t received_ = 0;
  bool may_spool_ = true;
  bool has_spool_failed_ = false;
};

}  // namespace dkv::http
