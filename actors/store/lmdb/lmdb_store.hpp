// The default store: LMDB in a folder of its own, named databases "records", "expiry" and "meta", full sync.
// What LMDB does when nobody looks, and what this does about it:
// - no checksums: every record carries one, and guards check each page before LMDB uses it;
// - growing the map under a reader is SIGBUS: a full map is doubled between two batches of the reader;
// - an open reader keeps pages from reuse: the reader moves to the last commit after each batch;
// - a second open in one process breaks its locks: the data folder's exclusive lock is the node's duty;
// - an I/O error on its meta page makes the environment unusable: it is closed and opened anew;
// - it never shortens its file: free pages become holes when room is scarce, and a compaction replaces it.
// Format: store_format.hpp. lmdb::Environment keeps the file open and mapped; this class holds the records.
#pragma once

#include <memory>
#include <optional>
#include <string>

#include "actors/store/lmdb/format/layout.hpp"
#include "actors/store/store.hpp"

namespace dkv {

struct LmdbOptions {
  /// A transaction keeps the pages that it changes in memory, and the log's syncs wait behind its commit. So
  /// checkpoints and compactions use several: each ends when its records may have dirtied this much.
  std::size_t transaction_bytes = std::size_t{8} << 20;
  /// The address space to reserve at least. 0: a share of what the process has.
  std::size_t min_map_bytes = 0;
  /// For tests: assume this build of LMDB instead of the one that is loaded.
  std::optional<lmdb_layout::Library> library{};
};

class LmdbStore : public Store {
 public:
  /// Opens or makes the store of `shard` in the existing folder `path`. Errors: io_error, disk_full, corrupt
  /// (also for another format, which a flipped bit may feign), in_use (it says that it is another shard's).
  static Result<std::unique_ptr<LmdbStore>> open(const std::string& path, ShardId shard,
                                                 LmdbOptions options = {});
  ~LmdbStore() override;

  Result<std::optional<StoredRecord>> get(std::string_view key, std::size_t most_bytes = SIZE_MAX) override;
  Result<std::optional<RecordHead>> head_of(std::string_view key, Check check) override;
  std::size_t prefetch(std::span<const std::string_view> keys, std::size_t whole_records = 0,
                       Uncached* missing = nullptr, Check check = Check::header) override;
  void end_batch() override;
  std::uint64_t checked_bytes() const override;
  void enable_head_checksums() override;
  void set_compression(bool is_on) override;
  Result<void> scan_cached(std::string_view from, bool is_up, const Chooser& choose, const Visitor& visit,
                           Uncached* missing) override;
  Result<void> scan_expiries(const Expiry& after, const ExpiryVisitor& visit,
                             Uncached* missing = nullptr) override;
  Position applied() const override;
  Position reached() const override;
  Result<void> write(const Memtable& memtable, Position applied) override;
  void note_writes(double fill) override;
  StoreSpace* space() override;
  std::uint64_t room() const override;
  DiskLevel disk_level() const override;
  std::uint64_t reusable_bytes() const override;
  std::uint64_t records() override;
  std::uint64_t bytes() override;
  std::uint64_t shared_pages() override;
  Result<ScrubStep> scrub(std::string_view resume_at, ScrubReads reads) override;
  ScrubProgress load_scrub_progress() override;
  void save_scrub_progress(const ScrubProgress& progress) override;
  Result<void> begin_import(Position at) override;
  Result<void> import(const std::vector<RecordView>& records, std::string_view next_key,
                      Position at) override;
  std::optional<Import> importing() const override;

 private:
  struct Databases;
  LmdbStore(std::unique_ptr<Databases> databases, LmdbOptions options);

  std::unique_ptr<Databases> databases_;
  LmdbOptions options_;
};

}  // namespace dkv
