// What nodes say to each other on their `peer` sockets: acknowledgements, catch-up and the register. Nothing
// here is trusted to arrive, or to arrive once: every exchange is repeated by its asker until answered.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "messages/ids.hpp"
#include "messages/lease.hpp"
#include "messages/node_health.hpp"
#include "messages/peer/attempt.hpp"
#include "messages/peer/ballot.hpp"
#include "messages/result.hpp"

namespace dkv::peer {

inline constexpr std::uint64_t kVersion = 2;
/// The newest feature that this program understands, see Hello. A release that adds kinds of messages counts
/// it up.
inline constexpr std::uint64_t kNewestFeature = 8;

/// In every process number that an acknowledgement names.
inline constexpr std::uint64_t kProcessBit = std::uint64_t{1} << 63;

/// Replica to primary, after each of its syncs and when idle: what is on its disk.
struct ReplicaAck {
  ShardId shard;
  Epoch epoch;  // the one it is aligned with
  Position durable;
  std::uint64_t process = 0;  // of this run of the replica, with kProcessBit; without: of an older release,
                              // which tells something else here
  std::uint64_t incarnation = 0;  // of the folder that is on that disk
  bool operator==(const ReplicaAck&) const = default;
};

/// Replica to primary: send me what follows `from` in your log.
struct PullRequest {
  ShardId shard;
  std::uint64_t process = 0;  // of this run of the asker: an answer to an earlier run must not count
  std::uint64_t request = 0;  // likewise for an earlier request
  Position from;              // the asker's last event
  std::uint64_t max_bytes = 0;
  std::uint64_t name = 0;  // of the epoch of `from`; 0: not known. Requires topology format 9
  bool operator==(const PullRequest&) const = default;
};

enum class PullOutcome : std::uint8_t {
  ok = 0,        ///< `from` is in the primary's log, and `frames` follow it
  diverged = 1,  ///< `from` is not in the primary's log: the histories differ
  refused = 2,   ///< the asked node is not this shard's serving primary just now
  too_old = 3,   ///< `from` lies before what the primary's log still holds
};

constexpr PullOutcome outcome_of(LogReach reach) {
  switch (reach) {
    case LogReach::found:
      return PullOutcome::ok;
    case LogReach::too_old:
      return PullOutcome::too_old;
    case LogReach::unknown:
      return PullOutcome::diverged;
  }
  return PullOutcome::refused;
}

/// Primary to replica, the answer.
struct PullReply {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  PullOutcome outcome = PullOutcome::ok;
  Epoch epoch;    // of the primary
  Position head;  // its last durable event
  Seq commit;
  std::string frames;                // whole frames, one after the other
  /// To find where the two histories part. Sent with `diverged`, and with `too_old` if they have names.
  std::vector<EpochRange> epochs{};
  bool operator==(const PullReply&) const = default;
};

/// Who wants a copy of a shard asks for it chunk by chunk: a replica whose last event the primary's log no
/// longer holds, or has never held.
struct SnapshotRequest {
  ShardId shard;
  std::uint64_t process = 0;  // as a pull's
  std::uint64_t request = 0;
  std::string from_key;  // the first key of interest; empty: from the beginning
  std::uint64_t max_bytes = 0;
  bool operator==(const SnapshotRequest&) const = default;
};

enum class SnapshotOutcome : std::uint8_t {
  ok = 0,
  refused = 1,  ///< not just now: ask again
};

/// The answer: all records from `from_key` up to, not including, `next_key`, as of `at`, which is committed.
struct SnapshotReply {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  SnapshotOutcome outcome = SnapshotOutcome::ok;
  Epoch epoch;  // the highest that the answerer has seen
  Position at;
  std::string next_key;  // empty: there are no more records
  std::string records;   // see records.hpp
  bool operator==(const SnapshotReply&) const = default;
};

/// In a ChangesRequest: before the shard's first event. No event is there.
inline constexpr Position kBeginning{Epoch{0}, Seq{1}};

inline constexpr std::size_t kMaxChangesPrefixes = 64;

/// Watcher to primary: what has been committed after `from`? Answered when there is something, or when some
/// time has passed without.
struct ChangesRequest {
  ShardId shard;
  std::uint64_t process = 0;  // as a pull's
  std::uint64_t request = 0;
  /// An event of the shard, or kBeginning; zero: where is the history now? With topology format 7 also
  /// (epoch, 0): before the first event of that or a later epoch.
  Position from;
  std::uint64_t max_bytes = 0;
  /// If there are any, the reply may leave out the events of other keys. Sorted, and none starts with
  /// another. Requires topology format 7.
  std::vector<std::string> prefixes{};
  bool operator==(const ChangesRequest&) const = default;
};

/// The answer: committed events only (R17).
struct ChangesReply {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  PullOutcome outcome = PullOutcome::ok;
  Position upto;       // ok: the last event told; too_old, diverged: the newest committed one
  /// Consecutive frames; the first may begin at or below `from`. If the request had prefixes, any events
  /// but the first of an epoch may be missing before, between and after them.
  std::string frames;
  std::uint64_t clock_ms = 0;  // the shard's time
  bool operator==(const ChangesReply&) const = default;
};

// The lease: see actors/member/README.md.

/// Primary to each of its replicas, every 100 ms: do you still follow me?
struct Heartbeat {
  ShardId shard;
  Epoch epoch;
  std::uint64_t process = 0;  // of this run of the sender
  std::uint64_t sent_ns = 0;  // when, by the sender's clock
  bool operator==(const Heartbeat&) const = default;
};

/// The answer: this replica takes over from nobody who has that epoch until the lease's length after it was
/// sent.
struct LeaseGrant {
  ShardId shard;
  Epoch epoch;
  std::uint64_t process = 0;
  std::uint64_t sent_ns = 0;  // the heartbeat's; 0: the replica is being stopped, and takes its lease back
  std::uint64_t incarnation = 0;  // of the replica's folder
  bool operator==(const LeaseGrant&) const = default;
};

// Who has what: see actors/member/README.md, "Restarts".

/// A steward numbers its CopyQuery requests from here on, so that its node can route the answers.
inline constexpr std::uint64_t kStewardRequests = std::uint64_t{1} << 62;

/// Member or steward to the members of a shard: what do you have of it?
struct CopyQuery {
  ShardId shard;
  std::uint64_t process = 0;  // as a pull's
  std::uint64_t request = 0;
  bool operator==(const CopyQuery&) const = default;
};

enum class CopyPart : std::uint8_t {
  follows = 0,  ///< a whole copy, of which nobody is told
  leads = 1,    ///< it is the primary's
  partial = 2,  ///< it is being taken from another one
  opening = 3,  ///< its log is being read
};

/// The answer, once its log is open.
struct CopyState {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  CopyPart part = CopyPart::follows;
  Seq commit{};                      // what it knows to be committed
  std::vector<EpochRange> epochs{};  // of its log, the last one ends at its head; not of a primary's
  bool operator==(const CopyState&) const = default;
};

// The shard's clock: see actors/clock/README.md.

/// Member to member: what time is it in the shard?
struct TimeRequest {
  ShardId shard;
  std::uint64_t process = 0;  // of this run of the asker
  std::uint64_t sent_ms = 0;  // when, by the asker's clock
  bool operator==(const TimeRequest&) const = default;
};

/// The answer of one who knows. After a backup, the primary also sends one unasked, with process 0.
struct TimeReply {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t sent_ms = 0;
  std::uint64_t time_ms = 0;       // by the clock that records end by
  std::uint64_t backed_up_ms = 0;  // Unix time of the shard's last backup; 0: none, or before format 9
  bool operator==(const TimeReply&) const = default;
};

// Slots that move from one shard to another: see actors/migration/README.md.

enum class SlotsWanted : std::uint8_t {
  records = 0,  ///< from `from_key` on
  changes = 1,  ///< what has happened after `from`
  rest = 2,     ///< the same, and nothing more is to happen
};

/// The primary of the shard that slots go to, to that of the one that has them: what is in them?
struct SlotsRequest {
  ShardId shard;              // that has them
  std::uint64_t process = 0;  // as a pull's
  std::uint64_t request = 0;
  ShardId taker;
  std::uint64_t placement = 0;  // Topology::placement by which they are on their way
  SlotsWanted wanted = SlotsWanted::records;
  Position from;
  std::string from_key;
  std::uint64_t max_bytes = 0;
  bool operator==(const SlotsRequest&) const = default;
};

/// The answer.
struct SlotsReply {
  ShardId shard;  // that takes them
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  PullOutcome outcome = PullOutcome::ok;
  Position at;                // of the giver, committed: it is all that there is, or has happened, up to then
  std::string next_key;       // records: where the next ones begin; empty: these were the last
  std::uint64_t time_ms = 0;  // by the clock that they expire by at the giver
  std::uint64_t held = 0;  // ShardInfo::change of the giver, while which nothing more happens; 0: it goes on
  Position last;           // held: all that has happened is at or before it; else: the newest committed event
  std::uint64_t records = 0;  // that these slots have, about
  std::string events;         // a frame of what the taker is to log
  std::string epochs{};       // format 9, while the source holds its last slots: its EpochList::recent(), encoded
  bool operator==(const SlotsReply&) const = default;
};

/// The disk space that writes may still take on a node, in bytes.
struct Headroom {
  std::uint64_t now = UINT64_MAX;
  std::uint64_t later = UINT64_MAX;  // once checkpoints have freed what they can; 0: the disk is full
  bool operator==(const Headroom&) const = default;
};

/// Replica to primary, repeated while the replica's disk is nearly full.
struct ReplicaRoom {
  ShardId shard;
  std::uint64_t bytes = 0;  // of moved records that it can still store
  Headroom headroom{};      // feature 7, unless it is the default
  bool operator==(const ReplicaRoom&) const = default;
};

// Repair of a damaged replica: see actors/member/README.md, "Damage".

/// Replica to primary, repeated while its files are damaged: do not hand over to me, and scrub your store so
/// that I can be rebuilt from it.
struct DamageReport {
  ShardId shard;
  std::uint64_t process = 0;      // of this run of the replica
  std::uint64_t incarnation = 0;  // of its folder
  bool operator==(const DamageReport&) const = default;
};

/// The answer, once a complete scrub that began after the first report has found no damage.
struct SourceChecked {
  ShardId shard;
  std::uint64_t process = 0;  // the report's
  Epoch epoch;                // that the sender leads; 0: the sender is damaged too
  bool operator==(const SourceChecked&) const = default;
};

// The register: see actors/keeper/README.md. A topology is its encoding.

/// A keeper, as it says of itself: which of its node's folders it is, and since which topology version it
/// knows to be one (1: as far as it knows it was there at the beginning).
struct KeeperIdentity {
  std::uint64_t incarnation = 0;
  std::uint64_t since = 0;
  bool operator==(const KeeperIdentity&) const = default;
};

/// Registrar to keepers, phase 1: promise to accept nothing below this ballot.
struct RegisterPrepare {
  Ballot ballot;
  Ballot known;  // the sender has what was accepted at this ballot: leave it out
  bool operator==(const RegisterPrepare&) const = default;
};

/// The answer, once the promise is on disk.
struct RegisterPromise {
  Ballot ballot;  // the one promised
  KeeperIdentity keeper;
  Ballot accepted;       // what was accepted last; zero: nothing yet
  std::string topology;  // empty: nothing, or what was accepted at `known`
  bool operator==(const RegisterPromise&) const = default;
};

/// Registrar to keepers, phase 2: accept this.
struct RegisterAccept {
  Ballot ballot;
  std::string topology;
  bool operator==(const RegisterAccept&) const = default;
};

/// The answer, once it is on disk.
struct RegisterAccepted {
  Ballot ballot;
  KeeperIdentity keeper;
  bool operator==(const RegisterAccepted&) const = default;
};

/// Registrar to a keeper that `topology` replaces: yours is the only vote that is missing. Answered like a
/// RegisterAccept.
struct RegisterCastingVote {
  Ballot ballot;
  KeeperIdentity keeper;  // whose vote counts
  std::string topology;
  bool operator==(const RegisterCastingVote&) const = default;
};

/// Keeper to registrar, instead of either answer: a higher ballot was promised.
struct RegisterNack {
  Ballot ballot;  // the refused one
  Ballot promised;
  bool operator==(const RegisterNack&) const = default;
};

/// Registrar to keepers, every second: what have you accepted? It changes nothing there.
struct RegisterPoll {
  std::uint64_t process = 0;  // of this run of the asker
  std::uint64_t request = 0;
  Ballot known;
  bool operator==(const RegisterPoll&) const = default;
};

/// Registrar to nodes without a keeper, while the register is not there: what do you remember? Answered by a
/// RegisterState whose request is 0.
struct RegisterRecall {
  std::uint64_t process = 0;
  Ballot known;
  bool operator==(const RegisterRecall&) const = default;
};

/// The answer.
struct RegisterState {
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  KeeperIdentity keeper;
  Ballot accepted;
  std::string topology;  // as a promise's
  bool operator==(const RegisterState&) const = default;
};

/// Registrar to every other node's: this was chosen.
struct RegisterChosen {
  Ballot ballot;  // at which a majority accepted it
  std::string topology;
  bool operator==(const RegisterChosen&) const = default;
};

/// Steward to a node's keeper: are you there, and do you understand a layout that has changed? Whose release
/// does not is never asked.
struct NodeQuery {
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  bool operator==(const NodeQuery&) const = default;
};

/// The disk space that a node's copy of a shard needs: its live records and its log.
struct CopySize {
  std::string shard;
  std::uint64_t bytes = 0;
  bool operator==(const CopySize&) const = default;
};

/// The answer.
struct NodeState {
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  std::uint64_t keeper = 0;  // the incarnation of its keeper's folder
  std::optional<NodeHealth> health{};  // only for compat::kAsksForHealth
  std::vector<CopySize> copies{};      // only for compat::kAsksForSizes
  bool operator==(const NodeState&) const = default;
};

/// Node to node, not for actors: what the sender understands. See feature_of().
struct Hello {
  std::uint64_t feature = 0;  // the newest one
  bool asks = false;          // for the receiver's greeting
  bool operator==(const Hello&) const = default;
};

/// Node to node, not for actors: which cluster the sender belongs to (topology/identity.hpp). It is the first
/// message on each connection. Without founders and keepers, the sender is blank.
struct Identity {
  std::vector<std::uint64_t> founders{};
  std::uint64_t version = 0;  // of the sender's topology
  std::vector<KeeperIdentity> keepers{};
  std::uint64_t echo = 0;  // the process number of a blank node that has called under the receiver's id
  std::string address{};   // the sender's peer endpoint, for the log
  std::uint64_t site = 0;  // encoded unless it is 0, which it is before topology format 9
  bool operator==(const Identity&) const = default;
};

/// The bytes of one piece, at most.
inline constexpr std::size_t kMaxPieceBytes = std::size_t{256} << 10;

/// Node to node, not for actors: a part of a message's encoding. The pieces of a message follow each other.
struct Piece {
  std::uint64_t message = 0;  // the sender counts them
  std::uint64_t size = 0;     // of the whole message
  std::uint64_t offset = 0;
  std::string bytes;
  bool operator==(const Piece&) const = default;
};

/// The answer: so much of the message has come.
struct PieceReceipt {
  std::uint64_t message = 0;
  std::uint64_t upto = 0;
  bool operator==(const PieceReceipt&) const = default;
};

/// Primary to primary: one step of a transaction (actors/transaction/README.md). The driver is the primary of
/// the transaction's home slot. Fields that a step does not name are zero.
struct TransactionStep {
  enum class Kind : std::uint8_t {
    prepare,    ///< driver: lock and plan the Part in `payload`, with `ticket`
    vote,       ///< participant: `refused`, or a Vote in `payload` and the id of its memory lock, if any
    confirm,    ///< driver: release the memory lock with this id
    confirmed,  ///< participant: `refused` if that lock was lost
    commit,     ///< driver: apply the intent of `slot` that has this version
    applied,    ///< participant: `slot` is done, with the versions in `payload`
    abort,      ///< driver: drop the attempt's locks, intents and receipts
    ask,        ///< participant: is the attempt still alive?
    wound,      ///< participant: the same, and an older transaction waits for it
  };
  ShardId shard{};  // of the receiver
  ShardId from{};
  Kind kind = Kind::prepare;
  AttemptId attempt{};
  SlotId home{};
  std::uint64_t clock = 0;  // the sender's highest ticket counter
  LockTicket ticket{};
  SlotId slot{};
  Position version{};  // of an intent, or the id of a memory lock
  bool refused = false;
  std::uint64_t topology_version = 0;  // with `seen`, for sessions: the state that a Vote or Applied shows
  Position seen{};
  std::string payload{};  // see transaction.hpp
  bool operator==(const TransactionStep&) const = default;
};

struct KeyLeaseState {
  LeaseId lease{};
  std::uint64_t left_ms = 0;  // 0: the lease is missing, for good. Not used in a question
  bool operator==(const KeyLeaseState&) const = default;
};
inline constexpr std::size_t kMaxKeyLeaseStates = 512;

/// Primary to primary, about the leases of keys (actors/key_lease/README.md). A question comes from a shard
/// with attached keys. The lease's shard answers it, and reports a lease's end without being asked.
struct KeyLeaseNews {
  ShardId shard{};  // of the receiver
  ShardId from{};
  bool asks = false;
  std::vector<KeyLeaseState> leases{};
  bool operator==(const KeyLeaseNews&) const = default;
};

/// Replica to primary, in answer to each heartbeat while it has something to report. See
/// actors/member/README.md, "Sick machines".
struct CopyCondition {
  ShardId shard{};
  bool is_busy = false;  // it has been waiting for its own disk
  bool is_slow = false;  // as a primary, its node was much slower than the replicas
  bool is_low = false;   // its disk has little room
  bool is_full = false;  // its disk has no room for growth
  Epoch given_up{};      // the last epoch that a sick primary gave up, as far as the sender knows
  std::uint64_t moves = 0;  // how many were given up in a row
  bool operator==(const CopyCondition&) const = default;
};

/// Cutter to cutter: a backup's mark or check for a primary on the receiver. See actors/backup/README.md.
struct CutRequest {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  std::string query{};  // a backup::Query
  bool operator==(const CutRequest&) const = default;
};

struct CutReply {
  ShardId shard;
  std::uint64_t process = 0;
  std::uint64_t request = 0;
  Errc code = Errc::ok;
  std::string answer{};  // or the error's message
  bool operator==(const CutReply&) const = default;
};

/// Node to node, while the cluster has quotas: what the sender's primaries hold under each. See
/// actors/quota/README.md.
struct QuotaReport {
  std::uint64_t process = 0;       // of this run of the sender
  std::uint64_t serial = 0;        // counts its reports
  std::uint64_t seen_process = 0;  // these two name the receiver's last report that the sender has
  std::uint64_t seen_serial = 0;
  bool asks = false;   // for a report in return, at once
  std::string sums{};  // see quota_sums.hpp
  bool operator==(const QuotaReport&) const = default;
};

/// A message's type on the wire is its position in this list, counted from 1. So only append to it.
using Body =
    std::variant<ReplicaAck, PullRequest, PullReply, SnapshotRequest, SnapshotReply, RegisterPrepare,
                 RegisterPromise, RegisterAccept, RegisterAccepted, RegisterNack, RegisterPoll, RegisterState,
                 RegisterChosen, Heartbeat, LeaseGrant, ChangesRequest, ChangesReply, Hello, Piece,
                 PieceReceipt, RegisterRecall, CopyQuery, CopyState, TimeRequest, TimeReply, NodeQuery,
                 NodeState, SlotsRequest, SlotsReply, ReplicaRoom, RegisterCastingVote, DamageReport,
                 SourceChecked, Identity, TransactionStep, KeyLeaseNews, CopyCondition, QuotaReport,
                 CutRequest, CutReply>;

/// The feature with which nodes know this kind of message; 0: every node does. A node refuses what it does
/// not know, with a warning, so a message goes only to one whose greeting named its feature, or a newer one.
std::uint64_t feature_of(const Body& body);

struct Message {
  NodeId from;
  std::uint64_t topology_id = 0;  // of the cluster's first topology: two clusters must never mix
  Body body;
};

/// With a checksum: a bit that changes on its way is a loss, not another position.
std::string encode(const Message& message);
/// Errors: wrong_version, bad_request.
Result<Message> decode(std::string_view bytes);

}  // namespace dkv::peer
