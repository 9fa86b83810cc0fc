// The source's end of a migration. It sends a destination the records of the moving slots in chunks, and
// their later changes from the log, as events that the destination can log unchanged. It sends only what is
// committed (M11), and serves one request per destination at a time.
//
// For the last step it holds the slots (M2): client requests for them wait in the AdmissionQueue until
// it is known which shard owns them.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>

#include "actors/execution/journal.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/execution/read_errors.hpp"
#include "actors/migration/move_rules.hpp"
#include "actors/outbox.hpp"

namespace dkv {

class MigrationSource {
 public:
  MigrationSource(PrimaryState& state, Journal& journal, Outbox& outbox, const MoveRules& rules)
      : state_(state), journal_(journal), outbox_(outbox), rules_(rules) {}

  // Destinations. `committed` is the last committed event, and must end a frame.

  /// Refuses a request under another placement. Ignores a repeat, and lets any other request replace the
  /// destination's previous one. A request for the last changes starts a hold, if `may_hold`.
  void on_request(NodeId node, peer::SlotsRequest request, bool may_hold, TimePoint now, Effects& out);
  static void refuse(NodeId node, const peer::SlotsRequest& request, Effects& out);
  /// Reads at most one chunk, and starts log reads. Call at the end of a turn, when the head
  /// ends a frame. `next_token` numbers all of the primary's log reads.
  void tick(Position committed, TimePoint now, std::uint64_t& next_token, Effects& out);
  bool has_chunk_to_read() const;
  /// tick() has nothing to do.
  bool is_idle() const { return fetches_.empty() && log_pins_.empty(); }
  /// Both return false if the read was not started here.
  bool on_log_read(const LogRead& read, Position committed, TimePoint now, Effects& out);
  bool on_log_read_failed(const LogReadFailed& failure, Effects& out);
  /// The log must keep the events after this one for recently active destinations.
  Seq log_needed_after() const;
  /// Empty, or why a destination gets no records.
  const std::string& problem() const { return errors_.problem(); }
  /// Call after the state's topology has replaced `before`.
  void on_topology(const Topology& before, Effects& out);
  /// Refuses all requests of destinations, and ends the hold.
  void abandon(Effects& out);

  // The hold.

  bool is_holding() const { return hold_.has_value(); }
  bool is_holding(SlotId slot) const;
  /// The request is a scan, reads a prefix in all slots, or names a key in a held slot.
  bool must_hold(const rpc::Request& request) const { return hold_ && touches_held_slots(request); }
  /// The destination is too slow. The hold must still last until it is settled (M3).
  bool is_hold_overdue(TimePoint now) const { return hold_ && now >= hold_->overdue_at; }
  /// By the current topology, the change of owner has happened or never can.
  bool is_hold_settled() const;
  /// The caller must then release the held requests.
  void end_hold() { hold_.reset(); }

 private:
  struct Hold {
    ShardId destination;
    std::uint64_t placement = 0;  // Topology::placement
    std::uint64_t change = 0;     // ShardInfo::change, which the change of owner must name (M1)
    Position last;                // no later event touches the slots
    TimePoint overdue_at{};
  };
  struct Fetch {
    NodeId node;
    peer::SlotsRequest request;
    std::uint64_t token = 0;  // of the log read, once it has started
    DiskWait disk{};

    bool can_read_chunk() const { return request.wanted == peer::SlotsWanted::records && !disk.is_pending(); }
  };
  using Fetches = std::map<ShardId, Fetch>;  // by destination
  struct LogPin {
    Seq after;
    TimePoint renewed_at{};
  };

  std::uint64_t count_slots_for(ShardId destination) const;
  bool is_moving(std::string_view key, ShardId destination) const;
  bool touches_held_slots(const rpc::Request& request) const;
  const Hold* hold_for(ShardId destination) const;
  Position sendable(Position committed) const { return rules_.committed_only ? committed : state_.head; }
  /// Nothing if it leaves `disk` pending.
  std::optional<peer::SlotsReply> read_chunk(const peer::SlotsRequest& request, DiskWait& disk, TimePoint now,
                                             Effects& out);
  void post_chunk(const Fetch& fetch, peer::SlotsReply chunk);
  std::uint64_t estimate_records(ShardId destination) const;
  void start_log_read(Fetch& fetch, Position committed, std::uint64_t& next_token, Effects& out) const;
  void pack_changes(const FrameView& frame, const peer::SlotsRequest& request, FramePacker& packer) const;
  Fetches::iterator find_fetch(std::uint64_t token);
  void begin_hold(ShardId destination, TimePoint now, Effects& out);
  void refuse_fetches(Effects& out);

  PrimaryState& state_;
  Journal& journal_;
  Outbox& outbox_;
  MoveRules rules_;
  Fetches fetches_;
  std::map<ShardId, LogPin> log_pins_;  // by destination
  std::optional<Hold> hold_;
  ReadErrors errors_;
  std::map<ShardId, TimePoint> retries_at_;  // by destination, after a read error
};

}  // namespace dkv
