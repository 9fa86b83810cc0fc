// A shard's requests to the reader actors. A read that lacks pages does nothing, waits until a reader has
// loaded them, and then starts again. No data passes through the readers, so waiting cannot make a read
// stale.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "actors/runtime/actor.hpp"
#include "actors/store/uncached.hpp"

namespace dkv {

/// Per node. The first only reads ahead.
inline constexpr std::uint32_t kReaders = 4;
/// Readers belong to no shard. They take the highest ids, which no shard reaches.
inline Address reader_address(NodeId node, std::uint32_t number) {
  return {node, Role::reader, ShardId{UINT32_MAX - number}};
}

/// The state of one read over all its attempts.
class DiskWait {
 public:
  /// The last attempt stopped for lack of pages, and they have not arrived yet.
  bool is_pending() const { return load_ && !load_->is_done; }
  bool has_waited() const { return attempts_ > 0; }
  /// Of the PagesLoaded that it last waited for.
  std::uint64_t token() const { return token_; }

 private:
  friend class DiskReads;
  struct Load {
    bool is_done = false;
    bool has_failed = false;
  };
  std::shared_ptr<const Load> load_;
  std::uint64_t token_ = 0;
  int attempts_ = 0;
};

class DiskReads {
 public:
  DiskReads(NodeId node, bool has_readers) : node_(node), has_readers_(has_readers) {}

  /// False if the read must go to the disk itself: there are no readers, its pages are evicted as fast as
  /// they arrive, or the disk failed, in which case the store reports the error.
  bool may_wait(const DiskWait* wait) const;
  bool is_loading() const { return !pending_.empty(); }
  /// Makes `wait` pending until the pages are loaded. Requires !pages.empty().
  void request(Uncached pages, DiskWait& wait);
  /// Requests only `pages.ahead`, for a read that need not wait.
  void read_ahead(Uncached pages);
  /// Sends this turn's requests.
  void end_turn(Effects& out);
  void on_loaded(const PagesLoaded& message);

 private:
  NodeId node_;
  bool has_readers_;
  std::uint64_t last_token_ = 0;
  std::vector<LoadPages> unsent_;  // the last has last_token_
  std::vector<LoadPages> unsent_ahead_;
  std::map<std::uint64_t, std::shared_ptr<DiskWait::Load>> pending_;
};

}  // namespace dkv
