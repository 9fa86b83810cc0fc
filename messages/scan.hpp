// What of a cluster's keys is to be read, in order, and a page of it: the same for HTTP, C++ and the command
// line.
#pragma once

#include <cstddef>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "messages/operation.hpp"
#include "messages/rpc.hpp"

namespace dkv {

struct ScanOptions {
  std::string prefix;       ///< only keys that begin with it
  std::string start;        ///< only keys from this one on
  std::string end;          ///< only keys before this one; empty: no end
  bool reverse = false;     ///< from the last one down
  bool keys_only = false;   ///< leaves the values out
  std::size_t limit = 100;  ///< items in the page, 1 to kMaxScanItems
  ReadMode read = ReadMode::linearizable;
  std::string cursor;  ///< of the page before; empty: the first page
  /// What replicas must have come to before they answer; goes up to what the page shows. Of a first page,
  /// which may be shorter for it, that is its `place` too.
  std::shared_ptr<Session> session{};
  /// Set: only the direct children of the prefix. Keys that share all up to the first delimiter behind the
  /// prefix are one item, ScanItem::is_group().
  std::string delimiter{};
  bool count_only = false;  ///< no items, but how many there are; `limit` does not matter
  /// With keys_only: each item's value is the size of the record's value, in decimal. It is empty if the node
  /// that has the record is of an older release.
  bool with_sizes = false;
  std::uint64_t sender = 0;  ///< only inside a node: whose turns the scan takes (Origin::sender)
  /// A prefix with a hash tag is read from its shard alone. But the session of a first page serves as a resume
  /// token only if all shards were asked. Clear this if you do not use it so.
  bool session_is_place = true;
  /// Has no effect: every scan receives at most one value over kScanPageBytes at a time.
  bool saves_memory = false;
  /// Fails with Errc::repeat if a shard is unavailable at the start, so that the caller can wait without a
  /// thread.
  bool fails_fast = false;
  /// Reads only the shard that owns this slot, so the result lacks the keys of all others.
  std::optional<SlotId> only_shard_of{};
};

struct ScanResult {
  std::vector<rpc::ScanItem> items;
  std::string cursor;  ///< for the next page, with the same options; empty: this was the last
  /// Of a first page: where a watch goes on, which tells of all that the scan has not shown (and once more of
  /// what happened while further pages were read).
  std::string place;
  std::uint64_t count = 0;  ///< where that was asked for; with a cursor there are more to be counted
};

/// Which keys are to be removed.
struct RemoveOptions {
  std::string prefix;       ///< only keys that begin with it
  std::string start{};      ///< only keys from this one on
  std::string end{};        ///< only keys before this one; empty: no end
  bool everything = false;  ///< must be said where none of these limits it
  std::string cursor{};     ///< of the call before; empty: from the first key on
  /// Also removes the job queues that the range covers, as `everything` does. Otherwise a queue is spared,
  /// unless the range lies within it.
  bool with_queues = false;
};

struct RemovedKeys {
  std::uint64_t removed = 0;
  std::string cursor;  ///< for the next call, with the same options; empty: all is done
  std::vector<std::string> spared_queues{};  ///< by name; no other call repeats them
};

/// Keys from `low` to before `high`, which has no end where it is empty.
struct KeyRange {
  std::string low;
  std::string high;
  bool empty() const { return !high.empty() && low >= high; }
  bool operator==(const KeyRange&) const = default;
};

/// What is left to be read, by all that the options say.
KeyRange range_of(const ScanOptions& options);
rpc::Grouping grouping_of(const ScanOptions& options);

/// The first key behind all that begin with the prefix; empty: there is none.
std::string behind_prefix(std::string prefix);

/// Puts the shards' pages of a range together: as many records as they have in common, at most `most`, go to
/// `items`, and out of the range, which is empty when all has been read. Pages may hold a group, or keys of
/// it: it becomes one item.
void merge_pages(std::vector<rpc::ScanReply> pages, bool down, std::size_t most, KeyRange& range,
                 std::vector<rpc::ScanItem>& items, const rpc::Grouping& grouping = {});
/// The same for pages without groups whose keys are only counted. They may be packed.
/// Errors: internal for a malformed page.
Result<std::uint64_t> count_pages(const std::vector<rpc::ScanReply>& pages, bool down, KeyRange& range);

}  // namespace dkv
