// The present records with which a watch begins (`initial=true`), read a page at a time.
//
// The pages are no snapshot. So the watch then replays all changes since the first page, and the client's
// copy is complete once it has passed every position at which a page was read.
#pragma once

#include <functional>
#include <memory>
#include <set>
#include <string>

#include "gateway/server/http/kv/watch.hpp"
#include "messages/scan.hpp"

namespace dkv::http {

class InitialScan {
 public:
  using Scan = std::function<Result<ScanResult>(const ScanOptions&)>;

  /// Requires at least one prefix, and that none starts with another.
  explicit InitialScan(std::shared_ptr<const WatchAsked> asked)
      : asked_(std::move(asked)), prefix_(asked_->prefixes.begin()) {}

  /// Blocks for the next page, and returns its `put` events. If it cannot be read, the next call tries again,
  /// and the result is a comment with the error, or empty if that is unchanged. Requires !is_done().
  std::string read_page(const Scan& scan);
  bool has_failed() const { return !problem_.empty(); }
  bool is_done() const { return prefix_ == asked_->prefixes.end(); }
  /// A probe of the shards that the next page needs, without its number. Requires !is_done().
  OpenWatch probe() const { return {0, {needs_all_shards() ? "" : *prefix_}, {}, {}, true}; }
  /// The watch that follows the records, without its number. Requires is_done().
  OpenWatch watch() const { return {0, asked_->prefixes, from_, scanned_}; }

 private:
  /// The watch starts in all shards, unless its only prefix has a hash tag.
  bool needs_all_shards() const { return from_.empty() && asked_->prefixes.size() > 1; }
  void note_positions(const ShardPositions& seen);

  std::shared_ptr<const WatchAsked> asked_;
  std::set<std::string>::const_iterator prefix_;
  std::string start_;  // of the next page
  ShardPositions from_;
  ShardPositions scanned_;  // the last position in each epoch of each shard
  std::string problem_;
};

}  // namespace dkv::http
