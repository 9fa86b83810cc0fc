// A body without a length, as it comes in chunks (RFC 9112, 7.1). Read strictly, since whoever stands between
// may read it otherwise: a size is hex digits alone, and lines end with CR LF. What a chunk's size is
// followed by after a ';', and the fields after the last chunk, are dropped.
//
// Bounded as other bodies are: by HeadLimits::body_bytes, and a large one by a share of `memory`, which grows
// with what has come.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <variant>

#include "gateway/http/server/byte_budget.hpp"
#include "gateway/http/server/head.hpp"

namespace dkv::http {

class ChunkedBody {
 public:
  /// `memory` must outlive it.
  ChunkedBody(const HeadLimits& limits, ByteBudget& memory) : limits_(limits), memory_(memory) {}

  /// `bytes`: what has come and was not taken yet. Says how many are taken, the next request's never among
  /// them, or why the body is refused.
  std::variant<std::size_t, Refusal> take(std::string_view bytes);
  bool is_whole() const { return part_ == Part::end; }
  /// What has come of it.
  std::string_view view() const { return body_; }

 private:
  enum class Part : std::uint8_t { size, data, data_end, trailer, end };

  std::variant<std::size_t, Refusal> take_line(std::string_view bytes);
  std::variant<std::size_t, Refusal> take_data(std::string_view bytes);
  std::optional<Refusal> end_line(std::string_view line);
  bool make_room(std::size_t bytes);

  const HeadLimits limits_;
  ByteBudget& memory_;
  ByteBudget::Share share_;
  std::string body_;
  Part part_ = Part::size;
  std::size_t left_ = 0;           // of the chunk
  std::size_t trailer_bytes_ = 0;  // so far
};

}  // namespace dkv::http
