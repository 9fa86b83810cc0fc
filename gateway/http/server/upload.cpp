#include "gateway/http/server/upload.hpp"

#include <utility>

namespace dkv::http {

Upload::Upload(std::string_view head, std::optional<std::size_t> length, const HeadLimits& limits,
               ByteBudget& budget)
    : head_(head), max_bytes_(length.value_or(limits.body_bytes)), budget_(budget) {
  if (!length) chunks_.emplace(limits);
}

Need Upload::need() const {
  const bool is_large = (chunks_ ? received_ : max_bytes_) > kSmallBytes;
  const bool goes_to_spool = spool_ && !has_spool_failed_ && !is_whole();
  if (room_ || !is_large || goes_to_spool) return {};
  return {&budget_, is_whole() ? received_ : max_bytes_};
}

bool Upload::move_to_memory(ByteBudget::Share room) {
  std::string all;
  all.reserve(need().bytes);
  room_ = std::move(room);
  if (const auto spool = std::move(spool_); spool && !spool->take(spool->size(), all)) return false;
  bytes_.swap(all.append(bytes_));
  return true;
}

void Upload::move_to_spool(SpoolFolder& folder) {
  may_spool_ = false;
  if (start_spool(folder)) room_.release();
}

bool Upload::measure_in_spool(SpoolFolder& folder) {
  if (!chunks_ || is_whole() || !may_spool_ || !start_spool(folder)) return false;
  may_spool_ = false;
  return true;
}

bool Upload::start_spool(SpoolFolder& folder) {
  auto spool = Spool::create(folder, max_bytes_);
  if (!spool || !spool->append(bytes_)) return false;
  spool_ = std::move(spool);
  free_body();
  return true;
}

std::variant<std::size_t, Refusal> Upload::take(std::string_view bytes) {
  const std::size_t before = bytes_.size();
  std::variant<std::size_t, Refusal> taken;
  if (chunks_) {
    taken = chunks_->take(bytes, bytes_);
  } else {
    taken = bytes_.append(bytes.substr(0, max_bytes_ - received_)).size() - before;
  }
  received_ += bytes_.size() - before;
  if (room_ && is_whole()) room_.resize(budget_, received_);
  if (spool_ && bytes_.size() >= kSmallBytes) {
    has_spool_failed_ = !spool_->append(bytes_);
    if (!has_spool_failed_) bytes_.clear();
  }
  if (spool_ && is_whole()) spool_->end_appends();
  return taken;
}

}  // namespace dkv::http
