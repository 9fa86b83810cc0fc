// The last entry of each key of a RangeSnapshot, as its output. A few stay in memory, and more go to a
// temporary file.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "gateway/cli/data/key_group.hpp"
#include "gateway/cli/data/snapshot_entry.hpp"
#include "gateway/recovery/backup/scratch.hpp"
#include "gateway/text/queue_keys.hpp"

namespace dkv::cli {

class SnapshotRecords {
 public:
  /// Appends the output for a record, which arrived at the Unix time `read_ms`.
  using Format = std::function<void(std::string& out, const rpc::ScanItem&, std::uint64_t read_ms)>;
  using Visitor = backup::Scratch::Visitor;

  /// A smaller snapshot needs no temporary folder.
  static constexpr std::size_t kMemoryBytes = std::size_t{32} << 20;

  /// An empty `scratch_folder` selects the default. The keys that `queues` spares have an empty output.
  SnapshotRecords(QueueRule queues, std::string scratch_folder, Format format);

  /// Each entry replaces that of its key. Errors: disk_full, for any failure of the temporary file.
  Result<void> store(std::span<const SnapshotEntry> entries);
  /// Frees the memory and the file. No store() may follow.
  void discard();

  /// Visits the output of each present key in key order. Keys with a lease go to `leased` instead. No store()
  /// may follow.
  Result<void> visit_stored(KeyGroup& leased, const Visitor& visit);
  /// The same for entries that are not stored, in their own order.
  Result<void> visit_directly(std::span<const SnapshotEntry> entries, KeyGroup& leased,
                              const Visitor& visit) const;

 private:
  Result<void> encode(std::span<const SnapshotEntry> entries, const Visitor& take) const;
  Result<void> put(std::string_view key, std::string_view stored);
  Result<void> move_to_disk();

  QueueRule queues_;
  std::string scratch_folder_;
  Format format_;
  backup::MemoryScratch memory_;
  std::unique_ptr<backup::Scratch> disk_;  // replaces `memory_` once that is full
  std::uint64_t stored_bytes_ = 0;
  std::uint64_t most_disk_bytes_ = 0;  // leaves space for a node on the same disk
};

}  // namespace dkv::cli
