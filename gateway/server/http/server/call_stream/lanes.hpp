// Keeps the calls for a dead shard from using up what other calls need. A lane has one sender's calls of one
// kind for one set of shards. It may run only so many at once, and further ones wait in it. Once one has
// waited in vain, the lane refuses them until its shards answer again.
//
// A dead shard belongs to many sets, so the lanes for several shards also have limits together.
#pragma once

#include <array>
#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <vector>

#include "gateway/server/http/kv/shard_names.hpp"
#include "gateway/server/http/server/call_stream/stream_call.hpp"

namespace dkv::http {

/// The sums over one sender's lanes of one kind that have several shards.
struct WideLanes {
  std::array<std::size_t, 64> running_bytes_by_shard{};  // a batch counts in full for each of its shards
  std::size_t running_bytes = 0;
  std::size_t waiting_bytes = 0;
};

struct Lane {
  std::uint64_t shards = 0;   // see Lanes::Name
  WideLanes* wide = nullptr;  // null for one shard
  std::size_t running_bytes = 0;
  std::deque<StreamCall*> waiting;
  Reservation waiting_memory;
  Clock::time_point busy_until;  // its shard has lately answered while it was full, so it may run more
  bool is_stuck = false;
};

/// Those of one event loop.
class Lanes {
 public:
  enum class Entry : std::uint8_t { runs, waits, refused };
  /// A call that has stopped waiting.
  struct Released {
    StreamCall* call = nullptr;
    bool runs = false;  // otherwise it has left its lane
  };

  /// The references must outlive it. `gate` counts the waiting calls. `forwarding_bytes`: this loop's part of
  /// the budget for forwarded calls.
  Lanes(const Gate& gate, ShardNames& names, std::uint64_t forwarding_bytes);

  /// `request` has the call's operations. Without `may_wait`, it runs or is refused.
  Entry enter(StreamCall& call, const rpc::Request& request, bool may_wait, Clock::time_point now);
  /// For a call that has run. `is_served`: its shards have answered.
  void leave(StreamCall& call, bool is_served, Clock::time_point now);

  bool has_waiting() const { return !queues_.empty(); }
  /// The calls that may run now, have been abandoned or have waited for too long, in order. With `ends`, all.
  std::vector<Released> release(Clock::time_point now, bool ends);

 private:
  /// One kind of call may stall while the others go on.
  struct Name {
    SenderId sender = 0;
    std::uint64_t shards = 0;  // a bit for each, which several may share
    bool writes = false;
    bool is_atomic = false;
    bool needs_one_copy = false;  // a replica read, or a write with ack=local
    auto operator<=>(const Name&) const = default;
  };

  Name name_of(const StreamCall& call, const rpc::Request& request) const;
  bool has_capacity(const Lane& lane, Clock::time_point now) const;
  std::size_t extra_bytes_of(const Lane& lane) const;
  /// Passes `change` each sum that counts the lane's running calls.
  void change_running(Lane& lane, const auto& change);
  void add_running(Lane& lane, std::size_t bytes);
  bool reserve_waiting(Lane& lane, const StreamCall& call) const;
  Lane& find(const Name& name);

  const Gate& gate_;
  ShardNames& names_;
  const std::size_t share_bytes_;
  const std::size_t max_extra_bytes_;
  std::size_t extra_bytes_ = 0;  // what the lanes for one shard run beyond their shares
  std::map<Name, Lane> lanes_;
  std::map<Name, WideLanes> wide_;  // by names without shards
  std::size_t prune_at_ = 0;        // a size of lanes_
  std::vector<Lane*> queues_;       // the lanes with waiting calls
};

}  // namespace dkv::http
