#include "gateway/server/http/server/upload.hpp"

#include <utility>

namespace dkv::http {

Upload::Upload(std::string_view head, std::optional<std::size_t> length, const HeadLimits& limits, Gate& gate,
               SenderId sender)
    : head_(head), max_bytes_(length.value_or(limits.body_bytes)), space_(gate, sender) {
  if (!length) chunks_.emplace(limits);
}

Need Upload::need() const {
  const bool goes_to_spool = space_.spool() != nullptr && bytes_.empty() && !is_whole();
  if (space_.memory() || goes_to_spool || (chunks_ && received_ <= kSmallBytes)) return {};
  return {&space_.gate(), is_whole() ? received_ : max_bytes_};
}

bool Upload::move_to_memory(Reservation memory) {
  std::string all;
  all.reserve(need().bytes);
  space_.memory() = std::move(memory);
  if (const auto spool = space_.take_spool(); spool && !spool->read(0, spool->size(), all)) return false;
  bytes_.swap(all.append(bytes_));
  return true;
}

bool Upload::measure_in_spool(SpoolFolder& folder) {
  return chunks_ && !is_whole() && space_.spool() == nullptr &&
         start_spool(folder, SpoolFolder::IfFull::fail);
}

bool Upload::start_spool(SpoolFolder& folder, SpoolFolder::IfFull if_full) {
  if (!space_.move_to_spool(folder, max_bytes_, {bytes_}, if_full)) return false;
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
  if (space_.memory() && is_whole()) space_.memory().set(received_);
  if (Spool* spool = space_.spool()) {
    if (spool->append(bytes_)) free_body();
    if (is_whole()) spool->end_upload();
  }
  return taken;
}

}  // namespace dkv::http
