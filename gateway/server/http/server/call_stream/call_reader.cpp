#include "gateway/server/http/server/call_stream/call_reader.hpp"

#include <algorithm>
#include <utility>

namespace dkv::http {

namespace {
/// A shorter value has no request id. To list such values would take 16 times their memory.
constexpr std::size_t kShortestCallBytes = 7;
}  // namespace

void CallReader::add(std::string_view bytes, std::string& pongs) {
  if (partial_frame_.empty()) {
    bytes.remove_prefix(read_frames(bytes, pongs));
    if (!ending_ && !bytes.empty()) partial_frame_.append(bytes);
  } else if (!ending_) {
    partial_frame_.append(bytes);
    partial_frame_.erase(0, read_frames(partial_frame_, pongs));
  }
}

std::size_t CallReader::read_frames(std::string_view input, std::string& pongs) {
  using enum FrameRead::Kind;
  std::size_t used = 0;
  while (!ending_) {
    const FrameRead frame = frames_.read(input.substr(used), payload_);
    if (frame.kind == incomplete) break;
    used += frame.bytes;
    if (frame.kind == message) split_message();
    if (frame.kind == close) end(frame.code);
    if (frame.kind == pong) ++pongs_;
    if (frame.kind != ping) continue;
    append_frame_head(pongs, Opcode::pong, frames_.ping().size());
    pongs += frames_.ping();
  }
  return used;
}

void CallReader::split_message() {
  ++messages_;
  const std::size_t most_cancels = cancels_.size() + stream::kMaxCancels;
  do {
    const std::string_view rest = std::string_view(payload_).substr(message_start_);
    const std::size_t bytes = stream::value_bytes(rest);
    if (bytes == 0) return end(CloseCode::malformed_message);
    if (const auto id = stream::decode_cancel(rest.substr(0, bytes))) {
      if (cancels_.size() == most_cancels) return end(CloseCode::too_large);
      cancels_.push_back({*id, calls_.size()});
      are_cancels_sorted_ = false;
    } else if (bytes < kShortestCallBytes) {
      return end(CloseCode::malformed_message);
    } else {
      calls_.push_back({static_cast<std::uint32_t>(message_start_), static_cast<std::uint32_t>(bytes)});
    }
    message_start_ += bytes;
  } while (message_start_ < payload_.size());
}

void CallReader::end(CloseCode code) {
  if (!ending_) ending_ = code;
  next_ = calls_.size();
}

std::string_view CallReader::next_call() {
  const Span call = calls_[next_++];
  return std::string_view(payload_).substr(call.start, call.bytes);
}

bool CallReader::has_cancel(const Cancel& earliest) {
  if (!std::exchange(are_cancels_sorted_, true)) std::ranges::sort(cancels_);
  const auto found = std::ranges::lower_bound(cancels_, earliest);
  return found != cancels_.end() && found->request_id == earliest.request_id;
}

void CallReader::clear() {
  payload_.erase(0, std::exchange(message_start_, 0));
  calls_.clear();
  next_ = 0;
  if (!cancels_.empty()) decltype(cancels_)().swap(cancels_);
}

void CallReader::drop(CloseCode code) {
  end(code);
  clear();
  partial_frame_.clear();
  payload_.clear();
  trim(0);
}

void CallReader::trim(std::size_t kept_bytes) {
  for (std::string* buffer : {&partial_frame_, &payload_}) {
    if (buffer->capacity() > std::max(kept_bytes, 2 * buffer->size())) buffer->shrink_to_fit();
  }
  if (calls_.empty() && calls_.capacity() * sizeof(Span) > kept_bytes) decltype(calls_)().swap(calls_);
}

}  // namespace dkv::http
