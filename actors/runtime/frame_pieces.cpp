#include "actors/runtime/frame_pieces.hpp"

#include <algorithm>
#include <cstdint>
#include <memory>

#include "messages/codec/little_endian.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {
constexpr std::string_view kFramePieceMagic = "dkvp";
constexpr std::size_t kFramePieceOffsetAt = kTopicBytes + sizeof(std::uint32_t);
constexpr std::size_t kFirstFramePieceBytes = 1024;
}  // namespace

std::string piece_topic_of(std::string_view frame) {
  return std::string(frame.substr(0, kTopicBytes)).replace(0, kFramePieceMagic.size(), kFramePieceMagic);
}

bool is_piece_header(std::string_view header) {
  return header.size() == kFramePieceOffsetAt + sizeof(std::uint32_t) && header.starts_with(kFramePieceMagic);
}

std::vector<FramePiece> pieces_of_frame(std::string_view frame, std::size_t piece_bytes) {
  std::vector<FramePiece> pieces;
  for (std::size_t offset = 0; offset < frame.size(); offset += pieces.back().bytes.size()) {
    const std::size_t size = offset == 0 ? std::min(piece_bytes, kFirstFramePieceBytes) : piece_bytes;
    std::string header = piece_topic_of(frame);
    append_little_endian(header, static_cast<std::uint32_t>(frame.size()));
    append_little_endian(header, static_cast<std::uint32_t>(offset));
    pieces.push_back({std::move(header), frame.substr(offset, size)});
  }
  return pieces;
}

FrameBytes announcement_of(const FrameBytes& frame) {
  const auto view = decode_frame(*frame);
  DKV_ASSERT(view.has_value());
  return FramePacker().finish(view->shard, view->epoch, view->last(), view->commit);
}

FrameBytes FrameAssembler::add(std::string_view header, std::string_view bytes) {
  if (!is_piece_header(header) || bytes.empty()) return nullptr;
  const std::size_t size = get_little_endian<std::uint32_t>(header, kTopicBytes);
  const std::size_t offset = get_little_endian<std::uint32_t>(header, kFramePieceOffsetAt);
  if (offset == 0) {
    clear();
    if (size > kMaxFrameBytes || size > memory_.budget()->available()) return nullptr;
    memory_.set(size);
    frame_.reserve(size);
  }
  FrameBytes whole;
  if (size == memory_.amount() && offset == frame_.size() && bytes.size() <= size - offset) {
    if (frame_.append(bytes).size() < size) return nullptr;
    whole = std::make_shared<const std::string>(std::exchange(frame_, {}));
  }
  clear();
  return whole;
}

void FrameAssembler::clear() {
  std::string().swap(frame_);
  memory_.release();
}

}  // namespace dkv
