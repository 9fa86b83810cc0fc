#include "gateway/server/http/protocol/websocket.hpp"

#include <array>
#include <cstring>
#include <openssl/sha.h>
#include <utility>

#include "messages/codec/base64.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kHandshakeKeyBytes = 16;
constexpr std::string_view kHandshakeSuffix = "258EAFA5-E914-47DA-95CA-C5AB0DC85B11";

// The bits of a frame's first byte, and of its second.
constexpr unsigned kFinalBit = 0x80;
constexpr unsigned kReservedBits = 0x70;
constexpr unsigned kOpcodeBits = 0x0f;
constexpr unsigned kMaskedBit = 0x80;
constexpr unsigned kLengthBits = 0x7f;
// These two lengths announce one of 2 and of 8 bytes. A control frame must be shorter.
constexpr unsigned kLengthOf2Bytes = 126;
constexpr unsigned kLengthOf8Bytes = 127;
constexpr std::size_t kMaskBytes = 4;

void append_big_endian(std::string& output, std::uint64_t number, std::size_t bytes) {
  while (bytes-- > 0) output += static_cast<char>(number >> (8 * bytes));
}

/// `masked` is the mask and the payload.
void append_unmasked(std::string& output, std::string_view masked) {
  const std::string_view payload = masked.substr(kMaskBytes);
  std::uint32_t half = 0;
  std::memcpy(&half, masked.data(), kMaskBytes);
  const std::uint64_t mask = std::uint64_t{half} << 32 | half;
  const std::size_t start = output.size();
  char* const plain = output.append(payload).data() + start;
  std::size_t at = 0;
  for (std::uint64_t word = 0; at + sizeof word <= payload.size(); at += sizeof word) {
    std::memcpy(&word, plain + at, sizeof word);
    word ^= mask;
    std::memcpy(plain + at, &word, sizeof word);
  }
  for (; at < payload.size(); ++at) plain[at] = static_cast<char>(payload[at] ^ masked[at % kMaskBytes]);
}

/// Whether a client's frame may start with these two bytes.
bool is_frame_start(unsigned first, unsigned second, bool is_in_message) {
  if ((first & kReservedBits) != 0 || (second & kMaskedBit) == 0) return false;
  switch (static_cast<Opcode>(first & kOpcodeBits)) {
    case Opcode::continuation:
      return is_in_message;
    case Opcode::text:
    case Opcode::binary:
      return !is_in_message;
    case Opcode::close:
    case Opcode::ping:
    case Opcode::pong:
      return (first & kFinalBit) != 0 && (second & kLengthBits) < kLengthOf2Bytes;
  }
  return false;
}

}  // namespace

std::optional<std::string> websocket_accept(std::string_view key) {
  if (from_base64(key).value_or("").size() != kHandshakeKeyBytes) return std::nullopt;
  const std::string text = std::string(key).append(kHandshakeSuffix);
  std::array<unsigned char, SHA_DIGEST_LENGTH> digest{};
  SHA1(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest.data());
  return to_base64({reinterpret_cast<const char*>(digest.data()), digest.size()});
}

FrameRead FrameReader::read(std::string_view input, std::string& payload) {
  using enum FrameRead::Kind;
  if (input.size() < 2) return {};
  const auto byte = [&](std::size_t at) -> unsigned { return static_cast<unsigned char>(input[at]); };
  if (!is_frame_start(byte(0), byte(1), is_in_message_)) return {close, 0, CloseCode::protocol_error};
  const auto opcode = static_cast<Opcode>(byte(0) & kOpcodeBits);
  if (opcode == Opcode::text) return {close, 0, CloseCode::not_binary};
  if (opcode == Opcode::close) return {close};

  const unsigned announced = byte(1) & kLengthBits;
  const std::size_t head_bytes = announced == kLengthOf8Bytes ? 10 : announced == kLengthOf2Bytes ? 4 : 2;
  if (input.size() < head_bytes) return {};
  std::uint64_t length = announced < kLengthOf2Bytes ? announced : 0;
  for (std::size_t at = 2; at < head_bytes; ++at) length = length << 8 | byte(at);
  if (opcode < Opcode::close && length > max_message_bytes_ - message_bytes_)
    return {close, 0, CloseCode::too_large};
  const std::size_t bytes = head_bytes + kMaskBytes + length;
  if (input.size() < bytes) return {};

  const std::string_view masked = input.substr(head_bytes, kMaskBytes + length);
  if (opcode == Opcode::pong) return {pong, bytes};
  if (opcode == Opcode::ping) {
    ping_.clear();
    append_unmasked(ping_, masked);
    return {FrameRead::Kind::ping, bytes};
  }
  append_unmasked(payload, masked);
  is_in_message_ = (byte(0) & kFinalBit) == 0;
  message_bytes_ = is_in_message_ ? message_bytes_ + length : 0;
  return {is_in_message_ ? nothing : message, bytes};
}

void append_frame_head(std::string& output, Opcode opcode, std::size_t payload_bytes) {
  output += static_cast<char>(kFinalBit | std::to_underlying(opcode));
  if (payload_bytes < kLengthOf2Bytes) return append_big_endian(output, payload_bytes, 1);
  const bool is_short = payload_bytes <= UINT16_MAX;
  output += static_cast<char>(is_short ? kLengthOf2Bytes : kLengthOf8Bytes);
  append_big_endian(output, payload_bytes, is_short ? 2 : 8);
}

void append_close_frame(std::string& output, CloseCode code, std::string_view reason) {
  append_frame_head(output, Opcode::close, sizeof code + reason.size());
  append_big_endian(output, std::to_underlying(code), sizeof code);
  output += reason;
}

}  // namespace dkv::http
