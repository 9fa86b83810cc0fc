// The output of one stream. It gathers the replies of a turn into one message, and counts what its client
// has not taken against the budget for answers.
#pragma once

#include <chrono>
#include <cstdint>
#include <string>

#include "gateway/server/http/kv/shard_names.hpp"
#include "gateway/server/http/protocol/websocket.hpp"
#include "gateway/server/http/server/answer_writer.hpp"
#include "gateway/server/http/server/shared.hpp"
#include "gateway/server/http/server/slice.hpp"

namespace dkv::http {

/// Like Gate::reserve() for what one stream or lane holds, which is at most a quarter of the budget.
bool reserve_part(const Gate& gate, Reservation& held, SenderId sender, std::size_t bytes);

class ReplyWriter {
 public:
  /// The references must outlive it. `opened_at`: time 0 of the stream's clock.
  ReplyWriter(Shared& shared, const Slice& slice, const ShardNames& names, SenderId sender,
              Clock::time_point opened_at);

  Clock::time_point opened_at() const { return opened_at_; }
  /// Whether the budget allows a reply with so many bytes of values. Others need not ask.
  bool reserve(std::size_t value_bytes);
  void add(const rpc::Reply& reply);
  /// For whole control frames.
  std::string& frames() { return frames_; }
  /// It follows all replies.
  void add_close(CloseCode code);

  /// Its share of the budget for answers.
  const Reservation& memory() const { return memory_; }
  bool empty() const { return unsent_bytes() == 0; }
  /// Whether so much is unsent that the stream must take no further calls.
  bool is_full() const { return unsent_bytes() > kSmallBytes; }
  /// Sends what the client takes. Returns false if the connection has failed.
  bool flush(Transport& transport, std::size_t& effort);
  /// After a flush() that has left something: when the client must have taken more.
  Clock::time_point deadline() const { return writer_.deadline(); }
  /// Whether the socket has refused some of what is unsent.
  bool is_blocked() const { return writer_.has_waited(); }
  bool is_late() { return writer_.has_waited() && writer_.is_late(); }
  /// Frees buffers of more than `kept_bytes`. Requires empty().
  void trim(std::size_t kept_bytes);

 private:
  std::size_t unsent_bytes() const { return message_.size() + frames_.size() + writer_.size(); }
  void end_message();

  const Gate& answers_;
  const Slice& slice_;
  const ShardNames& names_;
  const SenderId sender_;
  const Clock::time_point opened_at_;
  // Replies pass through these three.
  std::string message_;
  std::string frames_;
  AnswerWriter writer_;
  Reservation memory_;
};

}  // namespace dkv::http
