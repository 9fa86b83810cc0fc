// One round of a scan: a page from every shard that has slots, with proof that they cover every slot once.
//
// A shard's reply names the topology version under which it was read. The page counts only if the shard has
// exactly the same slots in that version as in the client's topology. A prefix with a hash tag has only
// one slot to cover.
#pragma once

#include <map>
#include <optional>
#include <vector>

#include "gateway/client/requests/dispatcher.hpp"
#include "messages/scan.hpp"

namespace dkv::client {

class ScanRound {
 public:
  /// Reads about `wanted` items from the start of `range`. Requires a dispatcher that has a topology.
  /// With `slot`, it asks only that slot's shard.
  ScanRound(Dispatcher& dispatcher, const ScanOptions& options, const KeyRange& range, std::size_t wanted,
            Time until, std::optional<SlotId> slot)
      : dispatcher_(dispatcher),
        options_(options),
        range_(range),
        wanted_(wanted),
        until_(until),
        slot_(slot) {}

  /// Advances `session` to what the pages show. Errors: unavailable if there is no proof by the deadline;
  /// repeat (ScanOptions::fails_fast); what a node answers.
  Result<std::vector<rpc::ScanReply>> run(Session& session);
  /// The resume token, after run() with this session.
  ShardPositions place(Session session) const;

 private:
  struct Page {
    rpc::ScanReply reply;
    std::shared_ptr<const Session> seen;
    std::string endpoint;
  };

  bool fails_fast() const;
  Result<void> check_outages(const std::vector<ShardId>& shards);
  void note_outages(const Error& error);
  std::vector<ShardId> missing_shards();
  bool drop_deferring_page();
  Result<void> ask(const std::vector<ShardId>& shards, std::size_t attempt);
  rpc::Request request_for(ShardId shard) const;
  void fetch_topologies();
  void add_unread_shards(Session& session) const;
  const std::string& reader_of(const Topology& topology, ShardId shard, std::size_t attempt);
  Patience attempt_patience() const;

  Dispatcher& dispatcher_;
  const ScanOptions& options_;
  const KeyRange& range_;
  const std::size_t wanted_;
  Time until_;
  const std::optional<SlotId> slot_;
  std::map<ShardId, Page> pages_;
  std::map<ShardId, std::vector<rpc::Request>> unanswered_;  // see Question
  std::optional<ShardId> undeferred_;                        // it may send a large value
  TopologyPtr covered_;                                      // whose slots the pages cover
  std::map<std::uint64_t, TopologyPtr> topologies_;          // by version
};

}  // namespace dkv::client
