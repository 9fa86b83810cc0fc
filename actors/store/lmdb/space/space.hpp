// The StoreSpace of an LMDB store. A compaction rewrites the store into the folder "compacting", switches the
// reader over, and renames the new file to data.mdb. Up to the rename only the old file counts, and at the
// rename both hold the same records. So a crash at any point loses nothing.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/import.hpp"
#include "actors/store/lmdb/space/repacker.hpp"
#include "actors/store/lmdb/space/rewrite.hpp"
#include "actors/store/store_space.hpp"

namespace dkv::lmdb {

class Space final : public StoreSpace {
 public:
  /// The first two belong to the store, and must outlive this. Removes what a crash has left behind.
  Space(Environment& env, const std::optional<Import>& import, const RewriteOptions& options);

  /// Call before each write. It fails until the new file of a compaction durably has its name.
  Result<void> sync_name();
  /// Call after each checkpoint, with its outcome.
  void on_checkpoint(const Memtable& memtable, const Result<void>& written);
  bool is_compacting() const { return rewrite_.has_value(); }
  /// Ends a compaction that has not replaced the file yet. Its next step reports `why`.
  void abandon(const Error& why);
  /// Call before an import begins.
  void on_import();

  StoreSizes measure() override;
  std::uint64_t estimate_compressed() override;
  Result<void> begin_compaction() override;
  Result<bool> continue_compaction() override;
  void cancel_compaction() override;
  std::uint64_t compacted_bytes() const override { return compacted_bytes_; }
  Result<void> release_free_pages() override;
  Result<bool> repack() override;
  void release_memory() override;

 private:
  struct Conversion {
    DictionaryPtr dictionary;
    std::uint64_t live_bytes = 0;  // with it
  };

  Conversion plan_conversion(bool compresses);
  Result<void> check_room() const;
  Result<void> rewrite_some();
  Result<void> replace_file();
  bool shrink_old_file();
  void remove_new_file();

  Environment& env_;
  const std::optional<Import>& import_;
  const RewriteOptions options_;
  const std::string new_folder_;
  std::optional<Rewrite> rewrite_;
  Repacker repacker_{env_};
  std::optional<Error> failure_;  // not reported yet
  bool is_name_unsynced_ = false;
  Descriptor old_file_;  // replaced, and not empty yet
  std::uint64_t live_bytes_ = 0;
  double growth_ = 1;                 // of the live bytes, by the running compaction
  bool compresses_ = false;           // the setting when it began
  std::size_t most_dirty_bytes_ = 0;  // at most, by one checkpoint since the environment was replaced
  std::atomic<std::uint64_t> compacted_bytes_{0};
};

}  // namespace dkv::lmdb
