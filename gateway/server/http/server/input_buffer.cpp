#include "gateway/server/http/server/input_buffer.hpp"

#include <algorithm>
#include <cstring>

namespace dkv::http {

namespace {
/// A buffer that has grown beyond this shrinks again.
constexpr std::size_t kKeptBufferBytes = std::size_t{256} << 10;
}  // namespace

void InputBuffer::consume(std::size_t bytes) {
  begin_ += bytes;
  if (begin_ == end_) begin_ = end_ = 0;
  const auto left = end_ - begin_;
  if (storage_.size() > kKeptBufferBytes && left < kKeptBufferBytes / 2) resize(left);
}

char* InputBuffer::room(std::size_t bytes) {
  if (room() < bytes && begin_ > 0) {
    std::memmove(storage_.data(), storage_.data() + begin_, end_ - begin_);
    end_ -= begin_;
    begin_ = 0;
  }
  // Growing by doubling keeps the copying in proportion to what arrived, not to what was announced.
  if (room() < bytes) resize(std::max(end_ + bytes, storage_.size() * 2));
  return storage_.data() + end_;
}

void InputBuffer::append(std::string_view bytes) {
  std::memcpy(room(bytes.size()), bytes.data(), bytes.size());
  add(bytes.size());
}

/// To a string of its own: one that grows in place may take twice what it is asked for.
void InputBuffer::resize(std::size_t bytes) {
  std::string other(bytes, '\0');
  end_ -= begin_;
  std::memcpy(other.data(), storage_.data() + begin_, end_);
  begin_ = 0;
  storage_.swap(other);
}

void InputBuffer::release() {
  std::string().swap(storage_);
  begin_ = end_ = 0;
}

}  // namespace dkv::http
