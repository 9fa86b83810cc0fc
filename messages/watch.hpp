// What a watch is told, and what it is asked for: the same for every door. See actors/watch/README.md.
#pragma once

#include <cstdint>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "messages/frame.hpp"
#include "messages/ids.hpp"
#include "messages/session.hpp"

namespace dkv {

/// door -> watcher: from now on, until CloseWatch, tell `watch` of all that happens to keys that begin with
/// one of `prefixes`: after `from`, and in shards that are not in there from now on.
struct OpenWatch {
  std::uint64_t watch = 0;  // the door's, never used twice
  std::set<std::string> prefixes;
  ShardPositions from;
  /// Positions at which the client has read records. The watch is `opened` only once it has passed them, and
  /// gets a `diverged` gap if one is not in its shard's history.
  ShardPositions scanned{};
  /// A probe gets no events. It is `opened` once every shard that can have its keys has answered.
  bool is_probe = false;
};

/// door -> watcher.
struct CloseWatch {
  std::uint64_t watch = 0;
};

/// door -> watcher: so much of what WatchNews counted for it has left. Not for each of them.
struct WatchTaken {
  std::uint64_t watch = 0;
  std::uint64_t bytes = 0;
};

/// door -> watcher: a first subscriber of the `watch` port wants keys with this prefix, or the last one has
/// gone.
struct WatchSubscription {
  std::string prefix;
  bool wanted = true;
};

/// A committed event of a key: views into what owns them.
struct WatchedEvent {
  Position position;
  EventType type = EventType::put;
  std::string_view key;
  std::string_view value;
  std::string_view content_type{};  // empty: none
  std::uint64_t ttl_ms = 0;         // of a put: the time left; 0: permanent, or not known
  bool expired = false;             // of a remove: by its TTL, or with its lease
};

/// What a door tells the watcher.
using WatchCommand = std::variant<OpenWatch, CloseWatch, WatchTaken>;

/// watcher -> door.
struct WatchNews {
  enum class Kind : std::uint8_t {
    opened,    // it has begun in every shard and passed OpenWatch::scanned, and is at `positions`
    events,    // of `shard`, in its order, without any left out. They never end within an atomic batch
    too_old,   // events of `shard` were left out: its log no longer reaches back. It goes on after `upto`
    diverged,  // likewise: what was seen is not in the shard's history (any more)
    progress,  // every now and then: nothing was left out up to `positions`
  };
  std::uint64_t watch = 0;
  Kind kind = Kind::events;
  ShardId shard;
  std::string shard_name;   // of a gap; for that of progress, see watch_progress.hpp
  Position upto;            // of `shard`: nothing else has happened up to there
  std::uint64_t bytes = 0;  // what this counts for WatchTaken
  ShardPositions positions;
  std::vector<WatchedEvent> events;
  std::shared_ptr<const std::string> owner;  // of the events' bytes
};

/// watcher -> the `watch` port: events of subscribed keys of `shard`, in its order. None: a gap.
struct WatchBroadcast {
  ShardId shard;
  std::vector<WatchedEvent> events;
  std::shared_ptr<const std::string> owner;
};

// On the `watch` port: two parts, a topic and one of these. See messages/README.md.

inline constexpr char kWatchTopic = 'k';
/// Of a key; and what who watches a prefix subscribes to.
inline std::string watch_topic(std::string_view key) { return kWatchTopic + std::string(key); }
/// For each length of a prefix: how many events there have been of keys that begin as this one does.
using WatchCounts = std::vector<std::pair<std::size_t, std::uint64_t>>;
std::string encode_watch_event(ShardId shard, const WatchedEvent& event, const WatchCounts& counts);
/// The counts alone, of no event.
std::string encode_watch_counts(const WatchCounts& counts);

}  // namespace dkv
