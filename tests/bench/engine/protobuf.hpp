// As much of protobuf as etcd's messages need: integers, bytes and nested messages, in fields 1 to 15.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

namespace dkv::bench {

inline void put_varint(std::string& out, std::uint64_t value) {
  for (; value >= 0x80; value >>= 7) out.push_back(static_cast<char>(value | 0x80));
  out.push_back(static_cast<char>(value));
}

/// A field of a protobuf message: bytes, or a message.
inline void put_field(std::string& out, int number, std::string_view bytes) {
  out.push_back(static_cast<char>(number << 3 | 2));
  put_varint(out, bytes.size());
  out.append(bytes);
}

inline void put_field(std::string& out, int number, std::uint64_t value) {
  out.push_back(static_cast<char>(number << 3));
  put_varint(out, value);
}

inline std::uint64_t take_varint(std::string_view& in) {
  std::uint64_t value = 0;
  for (unsigned shift = 0; !in.empty() && shift < 64; shift += 7) {
    const auto byte = static_cast<unsigned char>(in.front());
    in.remove_prefix(1);
    value |= std::uint64_t{byte & 0x7fU} << shift;
    if (byte < 0x80) break;
  }
  return value;
}

/// Skips to the next field with that number, and returns its bytes; of an integer, its varint. Empty at the
/// end.
inline std::string_view take_field(std::string_view& message, std::uint64_t number) {
  while (!message.empty()) {
    const std::uint64_t tag = take_varint(message);
    std::string_view bytes = message;
    const std::uint64_t value = take_varint(message);
    if ((tag & 7) == 2) {
      bytes = message.substr(0, value);
      message.remove_prefix(bytes.size());
    }
    if (tag >> 3 == number) return bytes;
  }
  return {};
}

inline std::string_view field_of(std::string_view message, std::uint64_t number) {
  return take_field(message, number);
}

inline std::uint64_t integer_of(std::string_view message, std::uint64_t number) {
  std::string_view bytes = field_of(message, number);
  return take_varint(bytes);
}

}  // namespace dkv::bench
