#include "actors/store/disk_reads.hpp"

#include <utility>

namespace dkv {

namespace {
// A lookup needs one attempt per level of the tree, and a scan one per window.
constexpr int kMaxDiskAttempts = 64;
// Reads share a load up to this size. Smaller loads cost more messages; larger ones delay their first read.
constexpr std::size_t kRangesPerLoad = 32;
}  // namespace

bool DiskReads::may_wait(const DiskWait* wait) const {
  return has_readers_ && wait != nullptr && wait->attempts_ < kMaxDiskAttempts &&
         !(wait->load_ && wait->load_->has_failed);
}

void DiskReads::request(Uncached pages, DiskWait& wait) {
  if (unsent_.empty() || unsent_.back().file != pages.file ||
      unsent_.back().ranges.size() >= kRangesPerLoad) {
    unsent_.push_back({++last_token_, pages.file, {}});
    pending_.emplace(last_token_, std::make_shared<DiskWait::Load>());
  }
  std::vector<ByteRange>& ranges = unsent_.back().ranges;
  ranges.insert(ranges.end(), pages.needed.begin(), pages.needed.end());
  read_ahead(std::move(pages));
  wait.load_ = pending_.rbegin()->second;
  wait.token_ = last_token_;
  ++wait.attempts_;
}

void DiskReads::read_ahead(Uncached pages) {
  if (!pages.ahead.empty()) unsent_ahead_.push_back({0, std::move(pages.file), std::move(pages.ahead)});
}

void DiskReads::end_turn(Effects& out) {
  if (unsent_.empty() && unsent_ahead_.empty()) return;
  for (LoadPages& load : unsent_) {
    const auto reader = static_cast<std::uint32_t>(1 + load.token % (kReaders - 1));
    out.send(reader_address(node_, reader), std::move(load));
  }
  for (LoadPages& load : unsent_ahead_) out.send(reader_address(node_, 0), std::move(load));
  unsent_.clear();
  unsent_ahead_.clear();
}

/// An answer to an earlier role of this copy may match a token. Then a read starts again too early, and waits
/// again.
void DiskReads::on_loaded(const PagesLoaded& message) {
  const bool is_unsent = !unsent_.empty() && message.token >= unsent_.front().token;
  if (is_unsent) return;
  if (const auto load = pending_.extract(message.token)) *load.mapped() = {true, message.has_failed};
}

}  // namespace dkv
