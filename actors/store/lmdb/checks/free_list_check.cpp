#include "actors/store/lmdb/checks/free_list_check.hpp"

#include <cstdint>
#include <string_view>

#include "actors/store/lmdb/checks/store_check.hpp"
#include "actors/store/lmdb/format/data_file.hpp"

namespace dkv::lmdb {

namespace {
// A checkpoint, or a node that stops, may wait for one step.
constexpr std::uint64_t kFreeListStepBytes = std::uint64_t{128} << 20;
}  // namespace

Result<void> FreeListCheck::step(int descriptor) {
  if (is_complete()) return {};
  const DataFile file(descriptor);
  StoreOutline outline(file);
  outline.pages().claim_only();
  for (bool has_ended = true; has_ended && !is_complete() && outline.result();) {
    const bool is_index = checked_trees_ > 0;
    has_ended = outline.pages().walk_some(
        is_index ? outline.expiry() : outline.records(), is_index ? kExpiryTreeName : kRecordsTreeName,
        walked_, kFreeListStepBytes, [](std::string_view, const LmdbPages::Value&) {});
    if (has_ended) {
      ++checked_trees_;
      walked_ = {};
    }
  }
  if (!outline.result()) *this = {};
  has_shared_page_ = outline.pages().has_shared_page();
  return outline.result();
}

}  // namespace dkv::lmdb
