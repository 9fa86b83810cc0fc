// Parses one HTTP response as it arrives. A proxy may have put it into chunks, and respelt its headers.
// The request must have `Connection: close`, because a body without chunks ends with the connection.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

namespace dkv::client {

class HttpReply {
 public:
  int status = 0;    ///< zero until the whole head has arrived
  std::string body;  ///< as much as has arrived. The caller may remove what it has read

  /// Takes the next bytes of the connection.
  void take(std::string_view bytes);
  /// Whether the last chunk or invalid bytes have come. Further bytes are ignored.
  bool has_ended() const { return part_ == Part::end; }
  /// Empty if there is none. The case of `name` does not matter.
  std::string_view header(std::string_view name) const;

 private:
  enum class Part : std::uint8_t { head, plain, chunk_size, chunk_data, chunk_end, end };

  void take_line(std::string_view line);
  void begin_body();

  Part part_ = Part::head;
  std::string head_;
  std::string line_;      // incomplete
  std::size_t left_ = 0;  // of the chunk
};

}  // namespace dkv::client
