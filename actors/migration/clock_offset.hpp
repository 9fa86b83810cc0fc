// The difference between the clocks of a move's destination and its source, for translating expiry times.
//
// The source reads its clock at some time between a request and its reply, so each exchange gives a lower and
// an upper bound. The estimate changes only as far as a bound requires. A late reply has wide bounds, and so
// changes nothing.
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>

namespace dkv {

class ClockOffset {
 public:
  /// `asked_ms` and `answered_ms` are on the destination's clock, `source_ms` is on the source's.
  void observe(std::uint64_t asked_ms, std::uint64_t source_ms, std::uint64_t answered_ms) {
    const auto least = static_cast<std::int64_t>(asked_ms - source_ms);
    const auto most = static_cast<std::int64_t>(answered_ms - source_ms);
    if (offset_ms_) {
      offset_ms_ = std::min(std::max(*offset_ms_, least), most);
    } else if (most - least <= tolerance_ms_) {
      offset_ms_ = most;
    } else {
      tolerance_ms_ *= 2;  // the link may be this slow
    }
  }

  /// False until one exchange has been quick enough.
  bool is_known() const { return offset_ms_.has_value(); }

  /// The same time on the destination's clock, at least 1. Requires is_known().
  std::uint64_t translate(std::uint64_t source_ms) const {
    const std::int64_t here = static_cast<std::int64_t>(source_ms) + offset_ms_.value();
    return static_cast<std::uint64_t>(std::max<std::int64_t>(here, 1));
  }

 private:
  std::optional<std::int64_t> offset_ms_;
  std::int64_t tolerance_ms_ = 100;  // for the error of the first estimate
};

}  // namespace dkv
