// The input of one connection: reads its bytes, and finds where the present request's head and body end.
// The request stays in place until next(), so views into it remain valid and it can be parsed again.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string_view>
#include <variant>

#include "gateway/server/http/limits/pace.hpp"
#include "gateway/server/http/server/input_buffer.hpp"
#include "gateway/server/http/server/transport.hpp"
#include "gateway/server/http/server/upload.hpp"

namespace dkv::http {

class RequestReader {
 public:
  enum class Received { some, none, closed };

  /// `limits` must outlive it.
  RequestReader(const HeadLimits& limits, const Pace& pace)
      : limits_(limits), scanner_(limits), pace_(pace) {}

  /// There may be something to read. `is_last`: and the client sends nothing after it.
  void expect_input(bool is_last) {
    is_readable_ = true;
    has_ended_ = has_ended_ || is_last;
  }
  bool is_readable() const { return is_readable_; }
  bool has_ended() const { return has_ended_; }
  /// Reads once. Adds to `effort`: see Connection::take_effort().
  Received receive(Transport& transport, std::size_t& effort);
  /// Takes what somebody else has read in place of receive(), with a buffer of the same size.
  void add_input(std::string_view bytes, std::size_t& effort);
  /// From the start of the present request, unless that is an upload.
  std::string_view input() const { return input_.view(); }

  /// See HeadScanner::scan().
  auto scan_head() { return scanner_.scan(input()); }
  void set_lengths(std::size_t head_bytes, std::size_t body_bytes) {
    head_bytes_ = head_bytes;
    body_bytes_ = body_bytes;
  }
  /// Whether all of a request that is no upload has arrived.
  bool is_whole() const { return input().size() >= head_bytes_ + body_bytes_; }
  bool has_only_head() const { return input().size() == head_bytes_; }
  /// Requires is_whole().
  std::string_view body() const { return {input().data() + head_bytes_, body_bytes_}; }
  /// Parses a request that has arrived in several reads, with its body.
  Head parse_again() const;
  /// Also if its head is malformed or incomplete.
  bool is_head_request() const;

  /// Moves the request into an Upload, which reserves at `gate`.
  Upload& begin_upload(bool is_chunked, Gate& gate, SenderId sender);
  /// Null unless the present request is one.
  Upload* upload() const { return upload_.get(); }
  /// Gives it the input that belongs to its body. Requires !upload()->need().
  std::optional<Refusal> feed_upload();

  /// From now on the body must keep its pace.
  void start_body_clock() { pace_.begin(received_bytes(), Pace::Clock::now()); }
  bool is_body_late();
  Pace::Clock::time_point body_deadline() const { return pace_.deadline(); }

  /// The present request will be read again.
  void rewind() { scanner_.reset(); }
  /// Drops the present request.
  void next() {
    input_.consume(head_bytes_ + body_bytes_);
    if (upload_) end_upload();
    scanner_.reset();
  }
  /// Drops all input.
  void discard();
  /// The same after the last request. Returns the bytes that all these calls have dropped.
  std::size_t drop_input();
  /// Frees an empty buffer of more than `kept_bytes`.
  void trim(std::size_t kept_bytes) {
    if (input_.room() > kept_bytes && input().empty()) input_.release();
  }

 private:
  std::size_t received_bytes() const { return upload_ ? upload_->received_bytes() : input().size(); }
  void end_upload();

  const HeadLimits& limits_;
  InputBuffer input_;
  HeadScanner scanner_;
  std::size_t head_bytes_ = 0;  // in the input, once the head is whole
  std::size_t body_bytes_ = 0;
  std::unique_ptr<Upload> upload_;
  Pace pace_;
  std::size_t dropped_bytes_ = 0;
  bool is_readable_ = false;
  bool has_ended_ = false;
};

}  // namespace dkv::http
