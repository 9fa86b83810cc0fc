// Fetches a ShardCopy's keys before they are read: from the disk, and into the processor's cache. Keys lie
// all over the memory, so fetching many at once costs little more than fetching one.
//
// No result depends on it. A page that it misses blocks a request thread until the disk has delivered it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string_view>
#include <vector>

#include "actors/runtime/measures.hpp"
#include "actors/store/disk_reads.hpp"
#include "actors/store/memtables.hpp"
#include "actors/store/read_set.hpp"
#include "actors/store/reserved/reserved_summary.hpp"
#include "actors/store/store.hpp"

namespace dkv {

class Prefetcher {
 public:
  using Keys = std::span<const HashedKey>;

  /// The references must outlive it.
  Prefetcher(Store& store, Memtables& memtables, const ReservedSummary& reserved, DiskReads disk,
             ShardMeasures& measures)
      : store_(store),
        memtables_(memtables),
        reserved_(reserved),
        measures_(measures),
        disk_(std::move(disk)) {}

  /// Whether the request's keys can be looked up now without the disk. If not, `wait` is pending: ask again
  /// once it is over.
  bool prepare(const rpc::Request& request, DiskWait& wait);
  /// The same for whole `records`, and for Store::head_of() of `heads`.
  bool prepare(Keys records, Keys heads, DiskWait& wait, Store::Check check = Store::Check::header);
  /// Fetches the keys of the small requests together, and never waits for the disk. If no page is missing,
  /// their next prepare() in this turn does nothing, provided that they keep their order.
  void prefetch(std::span<const rpc::Request* const> requests);
  /// Requests the pages that a read lacked, and makes `wait` pending if there are any. Returns whether so.
  bool await(Uncached&& missing, DiskWait& wait);

  /// Call it whenever the store has been written, with Store::shared_pages().
  void set_store_bytes(std::uint64_t bytes);
  /// Sends this turn's page requests.
  void end_turn(Effects& out);
  DiskReads& disk() { return disk_; }

 private:
  std::size_t fetch_from_memtables();
  void fetch_from_store(std::size_t whole_records, Store::Check check, Uncached* missing);
  bool prepare_store(std::size_t whole_records, Store::Check check, DiskWait& wait);

  Store& store_;
  Memtables& memtables_;
  const ReservedSummary& reserved_;
  ShardMeasures& measures_;
  DiskReads disk_;
  bool is_store_large_ = false;
  // The requests that prefetch() found cached, the next one last. A request is moved before it runs, so it is
  // known by the address of its first key.
  std::vector<const char*> ready_;
  // Kept between calls for their memory.
  ReadSet read_set_;
  std::vector<std::string_view> stored_;  // keys that no memtable has
};

}  // namespace dkv
