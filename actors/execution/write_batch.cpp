#include "actors/execution/write_batch.hpp"

#include "messages/limits.hpp"

namespace dkv {

std::string_view WriteBatch::copy(std::string_view bytes) {
  if (bytes.size() > inline_.size() - inline_used_) return keep(std::string(bytes));
  char* const start = inline_.data() + inline_used_;
  inline_used_ += bytes.copy(start, bytes.size());
  return {start, bytes.size()};
}

void WriteBatch::update_index() {
  for (; indexed_ < events_.size(); ++indexed_) index_[events_[indexed_].key] = indexed_;
}

std::optional<std::size_t> WriteBatch::search(std::string_view key) const {
  if (indexed_ != 0) {
    const auto found = index_.find(key);
    return found == index_.end() ? std::nullopt : std::optional(found->second);
  }
  for (std::size_t i = events_.size(); i > 0; --i) {
    if (events_[i - 1].key == key) return i - 1;
  }
  return std::nullopt;
}

std::size_t WriteBatch::frame_bytes() const { return bytes_ + kOperationOverhead * events_.size(); }

void WriteBatch::clear() {
  ++number_;
  events_.clear();
  bytes_ = 0;
  inline_used_ = 0;
  if (!kept_.empty()) kept_.clear();
  if (indexed_ != 0) index_.clear();
  indexed_ = 0;
}

}  // namespace dkv
