// A body without a length, as it comes in chunks (RFC 9112, 7.1). Read strictly, since whoever stands between
// may read it otherwise: a size is hex digits alone, and lines end with CR LF. What a chunk's size is
// followed by after a ';' is dropped.
// The body is bounded by HeadLimits::body_bytes.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "gateway/server/http/protocol/head.hpp"

namespace dkv::http {

class ChunkedBody {
 public:
  explicit ChunkedBody(const HeadLimits& limits) : limits_(limits) {}

  /// `bytes`: what has come and was not taken yet. Says how many are taken, the next request's never among
  /// them, or why the body is refused. Appends the chunks' data to `body`.
  std::variant<std::size_t, Refusal> take(std::string_view bytes, std::string& body);
  bool is_whole() const { return part_ == Part::end; }
  /// The lines after the last chunk.
  std::string_view trailer() const { return trailer_; }

 private:
  enum class Part : std::uint8_t { size, data, data_end, trailer, end };

  std::variant<std::size_t, Refusal> take_line(std::string_view bytes);
  std::size_t take_data(std::string_view bytes, std::string& body);
  std::optional<Refusal> end_line(std::string_view line);

  const HeadLimits limits_;
  std::size_t body_bytes_ = 0;  // so far
  Part part_ = Part::size;
  std::size_t left_ = 0;  // of the chunk
  std::string trailer_;
};

}  // namespace dkv::http
