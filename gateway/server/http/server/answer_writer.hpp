// The output of one connection: answers that its client has not taken yet. Small ones are gathered. A large
// one is the last until it has been sent, and keeps its reservation or its spool for so long.
#pragma once

#include <cstddef>
#include <memory>
#include <string>
#include <string_view>

#include "gateway/server/http/limits/body_space.hpp"
#include "gateway/server/http/limits/pace.hpp"
#include "gateway/server/http/server/transport.hpp"

namespace dkv::http {

class AnswerWriter {
 public:
  enum class Flushed {
    all,
    part,     ///< the client takes more, but other connections have waited
    blocked,  ///< the client takes nothing now
    failed,
  };

  explicit AnswerWriter(const Pace& pace) : pace_(pace) {}

  /// Whether another answer may be appended.
  bool has_capacity() const { return !large_ && text_.size() < kSmallBytes; }
  std::string& text() { return text_; }
  /// The last answer's body follows text(). Many connections may share it.
  void append_body(std::shared_ptr<const std::string> body, Gate& gate, SenderId sender);
  /// Keeps `memory`, a reservation at `gate`, until the last answer is sent.
  void hold(Reservation memory, Gate& gate);
  bool empty() const { return text_.empty() && !large_; }
  /// Including what has been sent since it was last empty.
  std::size_t size() const;

  /// Adds to `effort`: see Connection::take_effort().
  Flushed flush(Transport& transport, std::size_t& effort);
  /// Whether somebody else may send text() in place of flush().
  bool is_all_in_text() const { return !large_ && sent_ == 0 && !text_.empty(); }
  /// Then flush() sends only what follows these bytes.
  void skip(std::size_t bytes, std::size_t& effort);
  /// Whether the client has made it wait since it was last empty. Only then is there a deadline.
  bool has_waited() const { return has_waited_; }
  Pace::Clock::time_point deadline() const { return pace_.deadline(); }
  /// Requires has_waited().
  bool is_late() { return pace_.is_late(sent_, Pace::Clock::now(), large_ && large_->space.may_be_slow()); }
  /// Frees a buffer of more than `kept_bytes`. Requires empty().
  void trim(std::size_t kept_bytes) {
    if (text_.capacity() > kept_bytes) std::string().swap(text_);
  }

  /// Null without a large answer.
  BodySpace* space() const { return large_ ? &large_->space : nullptr; }
  bool should_spool() const { return large_ && has_waited_ && large_->space.should_spool(); }
  /// If that fails, the answer stays in memory. Requires should_spool().
  void move_to_spool(SpoolFolder& folder);

 private:
  struct Large {
    Large(Gate& gate, SenderId sender) : space(gate, sender) {}

    BodySpace space;  // a spool replaces the text and the body
    std::shared_ptr<const std::string> body;
  };

  Flushed flush_large(Transport& transport, std::size_t& effort);
  Flushed send(Transport& transport, std::string_view bytes, bool more, std::size_t& effort);

  std::string text_;
  std::unique_ptr<Large> large_;
  std::size_t sent_ = 0;
  bool has_waited_ = false;
  Pace pace_;
};

}  // namespace dkv::http
