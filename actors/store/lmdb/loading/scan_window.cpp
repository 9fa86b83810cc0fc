#include "actors/store/lmdb/loading/scan_window.hpp"

#include <algorithm>

namespace dkv {

namespace {
constexpr std::uint64_t kFirstWindowBytes = std::uint64_t{32} << 10;
constexpr std::uint64_t kLongWindowBytes = std::uint64_t{256} << 10;
constexpr std::uint64_t kMaxWindowBytes = std::uint64_t{16} << 20;
// The scan waits for this part of a window.
constexpr std::uint64_t kAwaitedShare = 8;
// The next window is due when the scan has passed this part of the last.
constexpr double kDueShare = 8;
}  // namespace

ScanWindow::ScanWindow(ScanStreams& streams, double place, bool is_up, Cause cause, Uncached& out)
    : stream_(streams.front()), out_(out), waits_(cause != Cause::next_leaves) {
  // Some pages behind a window may have been cached, so a miss up to a window further on continues it.
  auto* const found = std::find_if(streams.begin(), streams.end(), [&](const ScanStream& one) {
    return one.is_up == is_up && one.begin <= place && place <= 2 * one.end - one.begin;
  });
  const bool continues = found != streams.end();
  auto* const used = continues ? found : streams.end() - 1;
  std::rotate(streams.begin(), used, used + 1);
  if (continues) requested_upto_ = stream_.end;
  stream_ = {place, std::max(place, requested_upto_), is_up,
             continues ? std::min(2 * stream_.window_bytes, kMaxWindowBytes) : kFirstWindowBytes,
             cause != Cause::missing_value};
}

bool ScanWindow::is_due(const ScanStreams& streams, double place, bool is_up) {
  return std::any_of(streams.begin(), streams.end(), [&](const ScanStream& one) {
    return one.is_of_leaves && one.is_up == is_up && one.window_bytes >= kLongWindowBytes &&
           place > one.begin + (one.end - one.begin) / kDueShare && place <= one.end;
  });
}

void ScanWindow::add(const ByteRange& range, double place) {
  if (waits_ && bytes_ < stream_.window_bytes / kAwaitedShare) {
    out_.needed.push_back(range);
  } else if (place > requested_upto_) {
    out_.ahead.push_back(range);
  }
  bytes_ += range.size;
  stream_.end = std::max(stream_.end, place);
}

bool ScanWindow::is_long() const { return stream_.window_bytes >= kLongWindowBytes; }

}  // namespace dkv
