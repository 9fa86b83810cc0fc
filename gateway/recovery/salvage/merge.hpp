// Combines copies of a shard that are damaged in different places. A gap is filled only from the same
// position of the same history, so no deleted key returns. README.md has the argument.
#pragma once

#include <string>
#include <vector>

#include "actors/safety_rule.hpp"
#include "gateway/recovery/salvage/copy_remains.hpp"

namespace dkv {

/// The folder of another copy of the same shard of the same cluster.
struct OtherCopy {
  std::string folder;
  bool is_in_sync = false;
};

struct Merged {
  Position end;
  std::vector<LostRange> lost_ranges{};
  std::vector<LostEvents> lost_events{};
  std::vector<std::string> unmatched{};  // folders whose stores no log connects with `end`
};

/// Gives `sink` the newest state of the copy in `folder`. `others` may be empty. Errors: io_error.
Result<Merged> merge_copies(const std::string& folder, const std::vector<OtherCopy>& others,
                            const SalvageSink& sink, SafetyRule same_position = {});

}  // namespace dkv
