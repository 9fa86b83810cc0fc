#include "gateway/server/http/kv/stream_output.hpp"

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
  own_size_ += bytes.size();
}

void StreamOutput::append(const std::shared_ptr<EventText>& text, const BudgetPtr& budget, SenderId sender) {
  if (text->bytes.size() < kMinSharedEventBytes) return append(text->bytes);
  if (!tail_.empty()) pieces_.push_back({std::make_shared<EventText>(EventText{std::exchange(tail_, {})})});
  auto charge = text->charge.lock();
  if (!charge) {
    charge = std::make_shared<Reservation>(budget, sender);
    charge->set(text->bytes.size());
    text->charge = charge;
  }
  pieces_.push_back({text, std::move(charge)});
  size_ += text->bytes.size();
}

std::string_view StreamOutput::front() const {
  return std::string_view(pieces_.empty() ? tail_ : pieces_.front().text->bytes).substr(sent_);
}

void StreamOutput::consume(std::size_t bytes) {
  sent_ += bytes;
  if (!front().empty()) return;
  if (pieces_.empty() || !pieces_.front().charge) own_size_ -= sent_;
  size_ -= std::exchange(sent_, 0);
  if (!pieces_.empty()) return pieces_.pop_front();
  tail_.clear();
  if (tail_.capacity() > kKeptTailBytes) tail_.shrink_to_fit();
}

}  // namespace dkv::http
