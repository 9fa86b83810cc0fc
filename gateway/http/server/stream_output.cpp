#include "gateway/http/server/stream_output.hpp"

#include <utility>

namespace dkv::http {

namespace {
/// A shared piece takes a system call of its own. Below this size, a copy is cheaper.
constexpr std::size_t kMinSharedEventBytes = std::size_t{32} << 10;
/// A tail that grew beyond this is freed when it is sent.
constexpr std::size_t kKeptTailBytes = std::size_t{64} << 10;
}  // namespace

void StreamOutput::append(std::string_view bytes) {
  tail_ += bytes;
  size_ += bytes.size();
}

void StreamOutput::append(const std::shared_ptr<const std::string>& text) {
  if (text->size() < kMinSharedEventBytes) return append(*text);
  if (!tail_.empty()) pieces_.push_back(std::make_shared<const std::string>(std::exchange(tail_, {})));
  pieces_.push_back(text);
  size_ += text->size();
}

std::string_view StreamOutput::front() const {
  return std::string_view(pieces_.empty() ? tail_ : *pieces_.front()).substr(sent_);
}

void StreamOutput::consume(std::size_t bytes) {
  sent_ += bytes;
  if (!front().empty()) return;
  size_ -= std::exchange(sent_, 0);
  if (!pieces_.empty()) return pieces_.pop_front();
  tail_.clear();
  if (tail_.capacity() > kKeptTailBytes) tail_.shrink_to_fit();
}

}  // namespace dkv::http
