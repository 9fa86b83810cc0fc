// Completes a new base from an earlier one. A stub is a record that was sent without its value.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/safety_rule.hpp"
#include "gateway/recovery/backup/chain.hpp"
#include "messages/peer/records.hpp"

namespace dkv::backup {

class StubFiller {
 public:
  StubFiller(std::unique_ptr<BaseReader> earlier, SafetyRule same_version)
      : earlier_(std::move(earlier)), same_version_(same_version) {}

  /// Packs `records`, with the earlier base's values for those up to version `stubs_upto`. Nothing if a stub
  /// has no match, as after a migration, or if the earlier base is unreadable. Keys must ascend over all
  /// calls.
  std::optional<std::string> fill(const std::vector<RecordView>& records, Position stubs_upto);

 private:
  const RecordView* find(std::string_view key);

  std::unique_ptr<BaseReader> earlier_;  // nullptr at its end
  SafetyRule same_version_;
  std::string chunk_;
  std::vector<RecordView> records_;  // of chunk_
  std::size_t next_ = 0;
};

}  // namespace dkv::backup
