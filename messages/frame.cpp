#include "messages/frame.hpp"

#include <xxhash.h>

#include "messages/codec/little_endian.hpp"
#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/limits.hpp"

// The same hash, with the widest instructions that the processor has. Null unless xxHash has it: see
// actors/runtime/fast_xxhash.hpp.
extern "C" [[gnu::weak]] XXH64_hash_t XXH3_64bits_dispatch(const void* input, size_t length);

namespace dkv {

namespace {

// The last byte of the magic is the format's version.
constexpr std::string_view kMagic = "dkv1";
constexpr std::size_t kTokensPerEvent = 5;
// An event is at least 4 bytes, so a frame's own size bounds its tokens.
constexpr std::size_t kMinEventBytes = 4;
constexpr std::size_t kHeadTokens = 6;

std::uint64_t frame_checksum(std::string_view body) {
  return (XXH3_64bits_dispatch != nullptr ? XXH3_64bits_dispatch : XXH3_64bits)(body.data(), body.size());
}

std::uint32_t body_size_of(std::string_view bytes) {
  return get_little_endian<std::uint32_t>(bytes, kTopicBytes);
}

bool checksum_holds(std::string_view frame) {
  const std::string_view body = frame.substr(kFrameHeaderBytes);
  return get_little_endian<std::uint64_t>(frame, kTopicBytes + 4) == frame_checksum(body);
}

std::size_t fields_of(const Event& event) { return event.is_of_move() ? 6 : event.expires_ms != 0 ? 4 : 3; }

Event read_event(Unpacker& in) {
  Event event;
  const std::size_t fields = in.array();
  event.type = static_cast<EventType>(in.uint(static_cast<std::uint64_t>(EventType::epoch_start)));
  event.key = in.bytes(kMaxKeyBytes);
  event.value = in.bytes(kMaxValueBytes);
  if (fields >= 4) event.expires_ms = in.uint(kMaxTimeMs);
  if (fields == 6) event.version = {Epoch{in.uint()}, Seq{in.uint()}};
  // What has not come or gone with its slot, and what never expires, has no field for that: one event, one
  // encoding.
  if (fields != fields_of(event)) in.fail();
  const bool needs_key = event.type != EventType::epoch_start;
  if (event.type == EventType{} || needs_key == event.key.empty()) in.fail();
  if (event.type == EventType::remove && !event.value.empty()) in.fail();
  const bool is_expiry = event.type == EventType::remove && event.expires_ms == kExpired && fields == 4;
  if (event.type != EventType::put && event.expires_ms != 0 && !is_expiry) in.fail();
  if (event.type == EventType::epoch_start && event.is_of_move()) in.fail();
  return event;
}

Result<void> check_envelope(std::string_view bytes) {
  if (bytes.size() > kMaxFrameBytes) return Error{Errc::too_large, "the frame exceeds the maximum size"};
  if (bytes.size() < kFrameHeaderBytes || bytes.substr(0, kMagic.size()) != kMagic) {
    return Error{Errc::corrupt, "invalid frame header"};
  }
  if (kFrameHeaderBytes + body_size_of(bytes) != bytes.size()) {
    return Error{Errc::corrupt, "the frame's length does not match its header"};
  }
  if (!checksum_holds(bytes)) return Error{Errc::corrupt, "frame checksum mismatch"};
  return {};
}

/// Reads the fields before the events. Returns the number of events.
std::size_t read_head(Unpacker& in, FrameView& frame) {
  in.array(5);
  frame.epoch = Epoch{in.uint()};
  frame.prev.epoch = Epoch{in.uint()};
  frame.prev.seq = Seq{in.uint()};
  frame.commit = Seq{in.uint()};
  if (frame.prev.epoch > frame.epoch) in.fail();
  return in.array();
}

Error malformed_frame() { return {Errc::bad_request, "the frame is malformed"}; }

}  // namespace

std::string topic_of(ShardId shard) {
  std::string topic(kMagic);
  for (int shift = 24; shift >= 0; shift -= 8)
    topic.push_back(static_cast<char>((shard.value >> shift) & 0xff));
  return topic;
}

std::size_t peek_frame_size(std::string_view bytes, ShardId shard) {
  if (bytes.size() < kFrameHeaderBytes || bytes.substr(0, kTopicBytes) != topic_of(shard)) return 0;
  const std::size_t size = kFrameHeaderBytes + body_size_of(bytes);
  return size <= kMaxFrameBytes ? size : 0;
}

Result<FrameView> decode_frame(std::string_view bytes) {
  if (const auto checked = check_envelope(bytes); !checked) return checked.error();
  FrameView frame;
  for (std::size_t i = kMagic.size(); i < kTopicBytes; ++i) {
    frame.shard.value = frame.shard.value << 8 | static_cast<unsigned char>(bytes[i]);
  }
  const std::string_view body = bytes.substr(kFrameHeaderBytes);
  thread_local Unpacker in;
  in.parse(body, kHeadTokens + body.size() / kMinEventBytes * kTokensPerEvent);
  const std::size_t count = read_head(in, frame);
  frame.events.reserve(count);
  for (std::size_t i = 0; i < count && in.ok(); ++i) frame.events.push_back(read_event(in));
  if (!in.done()) return malformed_frame();
  return frame;
}

Result<FrameBounds> decode_frame_bounds(std::string_view bytes) {
  if (const auto checked = check_envelope(bytes); !checked) return checked.error();
  thread_local Unpacker in;
  in.parse_start(bytes.substr(kFrameHeaderBytes), kHeadTokens);
  FrameView head;
  const std::size_t count = read_head(in, head);
  if (!in.done() || count > bytes.size() / kMinEventBytes) return malformed_frame();
  return FrameBounds{head.prev, head.after(count)};
}

[[gnu::flatten]] void FramePacker::add(const Event& event) {
  const std::size_t fields = fields_of(event);
  Packer out(events_);
  out.array(fields).uint(static_cast<std::uint64_t>(event.type)).bytes(event.key).bytes(event.value);
  if (fields >= 4) out.uint(event.expires_ms);
  if (fields == 6) out.uint(event.version.epoch.value).uint(event.version.seq.value);
  ++count_;
}

FrameBytes FramePacker::finish(ShardId shard, Epoch epoch, Position prev, Seq commit) {
  constexpr std::size_t kFixedBytes = 64;
  std::string out;
  out.reserve(kFrameHeaderBytes + kFixedBytes + events_.size());
  out.append(topic_of(shard));
  out.resize(kFrameHeaderBytes);
  Packer(out)
      .array(5)
      .uint(epoch.value)
      .uint(prev.epoch.value)
      .uint(prev.seq.value)
      .uint(commit.value)
      .array(count_);
  out.append(events_);
  std::string header;
  const std::size_t body_size = out.size() - kFrameHeaderBytes;
  append_little_endian(header, static_cast<std::uint32_t>(body_size));
  append_little_endian(header, frame_checksum({out.data() + kFrameHeaderBytes, body_size}));
  out.replace(kTopicBytes, header.size(), header);
  events_.clear();
  // Each shard has a packer, so none may keep the memory of a large value.
  if (events_.capacity() > 4 * kTargetFrameBytes) events_.shrink_to_fit();
  count_ = 0;
  return std::make_shared<const std::string>(std::move(out));
}

}  // namespace dkv
