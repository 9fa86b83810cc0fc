// Every message between actors: who sends it to whom, and why. Within a node they move as objects;
// what crosses the network has its format in messages/.
#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>
#include <variant>
#include <vector>

#include "actors/runtime/address.hpp"
#include "actors/runtime/cached_file.hpp"
#include "actors/runtime/call.hpp"
#include "actors/runtime/import.hpp"
#include "actors/runtime/measures.hpp"
#include "actors/runtime/request_trace.hpp"
#include "actors/runtime/time.hpp"
#include "messages/frame.hpp"
#include "messages/peer/peer.hpp"
#include "messages/rpc.hpp"
#include "messages/status.hpp"
#include "messages/watch.hpp"
#include "topology/change.hpp"
#include "topology/topology.hpp"

namespace dkv {

class Memtable;

/// world -> router, before all else: the topology that the node begins with; registrar -> its listeners, of
/// the register's newest, after its first full round (R11), and never an older one than before: the topology
/// that holds from now on. The world is told as an actor is, at Role::world.
struct TopologyChanged {
  TopologyPtr topology;
};

/// member, clock -> registrar, at its start: it is a listener from now on.
struct Listen {};

/// member -> router, when the topology says that this copy belongs to its shard: it may be asked.
struct MemberStarted {
  std::uint64_t version = 0;  // of that topology
};

/// world -> member: this node is about to be stopped, as planned.
struct Stopping {};

/// primary -> the primaries of its thread that hold a frame: see CommitRound.
struct RoundEnded {};

/// port -> router -> member.
struct ClientRequest {
  ClientRequest() = default;
  explicit ClientRequest(CallPtr given) : call(std::move(given)) {}
  ClientRequest(Origin origin, rpc::Request request)
      : call(std::make_unique<Call>(std::move(origin), std::move(request))) {}

  CallPtr call;
};

/// member or router -> port, once what the reply depends on is committed. A part goes to the router instead.
struct ClientReply {
  CallPtr call;
};

/// router -> member, registrar: for a client that asked for the node's status.
struct StatusQuery {
  std::uint64_t token = 0;
  bool with_usage = false;  // only on request, because the estimate reads the store
};

/// member -> router, its answer.
struct StatusReport {
  std::uint64_t token = 0;
  MemberStatus status;
};

/// router -> member: an operator wants the shard's primary, who is this member, to hand over to the in-sync
/// replica on `to`, or to any where that is zero.
struct HandOver {
  std::uint64_t token = 0;
  NodeId to;
};

/// router -> member: an operator wants this copy to be primary, in sync or not, and knows what that may lose.
struct ForcePromotion {
  std::uint64_t token = 0;
  bool gives_up_silent = false;  // also when the register is lost with nodes that never come back
};

/// router -> steward: an operator wants the cluster's layout changed. The registrar gets rebuild_keepers.
struct ChangeLayout {
  std::uint64_t token = 0;
  rpc::Control control;
};

/// member, steward -> router, the answer to any of them once its outcome is known.
struct ControlReport {
  std::uint64_t token = 0;
  Errc code = Errc::ok;
  std::string text;  // for people: what was done, or why not
};

/// world -> member: a frame arrived on a subscription. Unchecked bytes.
struct EventFrame {
  FrameBytes bytes;
};

/// member -> log, at start, and again when it has ceased to be primary: open the log and replay what lies
/// above `applied`; it must reach to `reached` at least. What was to be appended and is not on disk yet is
/// dropped.
struct OpenLog {
  Position applied;
  Position reached;
};

/// log -> member, any number of times after OpenLog: checked frames in order, the first of which may
/// begin at or below `applied`.
struct LogRecovered {
  std::vector<FrameBytes> frames;
  std::uint64_t bytes_done = 0;  // of the log that is read
  std::uint64_t bytes_total = 0;
};

/// member -> log, after each LogRecovered: read on. So only a few of them are ever on their way.
struct ContinueRecovery {};

/// log -> member: replay, a reset or a cut is complete, and this is the last event on disk; appends may
/// follow. What Durable said before a reset, or of events above a cut, is void.
struct LogOpened {
  Position head;
};

/// member -> log, instead of OpenLog or any time later: durably forget everything, what was sent to be
/// appended included, and go on as a log whose next event follows `at`. Answered by LogOpened. A crash
/// leaves the old log or the new one. The old one need not be readable.
struct ResetLog {
  Position at;
};

/// member -> log, after LogOpened: durably forget every event above `at`, where a frame in the log, or sent
/// to be appended, must end (or where the log begins). Of what was sent before, frames above `at` are
/// dropped, the others are appended first; what is sent afterwards follows `at`. Each is answered by
/// LogOpened{at}, after which no Durable is of what was cut; or by LogFailed, as bad_request for a position
/// that is no frame's end or below what the store may hold (the member must know better, R5). A crash leaves
/// the log as it was, or cut. Meanwhile the log is not read for others.
struct CutLog {
  Position at;
};

/// replica -> log, after LogOpened: one step of copying writes to a file before they are discarded (R29).
/// Answered by WritesSetAside.
struct SetAsideWrites {
  bool is_first = true;  // starts a new file
  FrameBytes records{};  // a frame of the store's records; null in the last step
  Position after{};      // the last step adds the log's events after this, and completes the file
  bool is_precaution = false;  // in the last step: nothing shows that a write was lost
};

/// log -> replica.
struct WritesSetAside {
  std::optional<Error> error{};  // the unfinished file has then been deleted
};

/// member -> log: append this frame. Made durable together with whatever else this turn brings.
struct AppendFrame {
  FrameBytes bytes;
  Position last;  // of the frame's events
};

/// log -> member: everything up to `last` is on disk (R2: only after fdatasync has returned).
struct Durable {
  Position last;
};

/// member -> log: what is at or below `upto` is in the store and with every in-sync replica. All but a
/// bounded amount of it, kept for other followers, may go; when the disk is full, all of it. Else what is
/// after `followed` stays as well: somebody is about to read it.
struct TrimLog {
  Seq upto;
  bool disk_is_full = false;
  Seq followed{UINT64_MAX};
  bool is_idle = false;  // the shard has had no writes for a while
  std::uint64_t tail_bytes = 0;  // up to this much stays even if the disk is full
};

/// member -> log: frames after `from`, for a replica that pulls, or for a watcher.
struct ReadLog {
  std::uint64_t token = 0;
  Position from;
  std::uint64_t max_bytes = 0;
  bool within_frames =
      false;  // for a watcher: `from` may be within a frame, with which the answer begins then
};

/// log -> member, the answer: whole frames, one after the other, at least one when any follow.
struct LogRead {
  std::uint64_t token = 0;
  LogReach reach = LogReach::unknown;  // of `from`
  Position head;
  std::string frames;
  std::vector<EpochRange> epochs{};  // where `from` is unknown: of what the log holds, see EpochHistory
};

/// member -> log: which epochs are its durable events of?
struct ReadEpochs {
  std::uint64_t token = 0;
};

/// log -> member, the answer: see EpochHistory. Or LogReadFailed.
struct LogEpochs {
  std::uint64_t token = 0;
  std::vector<EpochRange> epochs;
};

/// log -> member, instead: nothing could be read. Writing goes on.
struct LogReadFailed {
  std::uint64_t token = 0;
  Error error;
};

/// log -> member: the disk is full. What was sent to be appended is kept and tried again until there is room;
/// Durable, or LogOpened, says when that was.
struct LogBlocked {
  Error error;
};

/// log -> member: the log could not be opened, written or synced. It has stopped for good.
struct LogFailed {
  Error error;
};

/// member -> checkpoint: write this frozen memtable to the store, with `applied`, in one transaction.
struct WriteCheckpoint {
  std::shared_ptr<const Memtable> memtable;
  Position applied;
};

/// checkpoint -> member: the store holds everything up to `applied`.
struct CheckpointWritten {
  Position applied;
};

/// member -> checkpoint: the checkpoint is through; free this where it delays nobody.
struct DiscardMemtable {
  std::shared_ptr<const Memtable> memtable;
};

/// checkpoint -> member: nothing was written.
struct CheckpointFailed {
  Error error;
};

/// member -> checkpoint: empty the store; it is to be filled with a copy whose first chunk is as of `at`.
struct BeginImport {
  Position at;
};

/// checkpoint -> member: the store is empty, and its events follow `at`.
struct ImportBegun {
  Position at;
};

/// member -> checkpoint: add these records (see messages/peer/records.hpp), a chunk as of `at`.
struct ImportRecords {
  std::string records;
  std::string next_key;  // where the next chunk begins; empty: this is the last
  Position at;
};

/// checkpoint -> member: they are in the store.
struct RecordsImported {
  std::optional<Import> progress;  // nothing: the store is whole
};

/// checkpoint -> member: nothing was done.
struct ImportFailed {
  Error error;
};

/// member -> checkpoint: compact the store now. Answered by CompactionEnded.
struct CompactStore {
  bool only_estimates = false;  // see compact::Query
};

/// checkpoint -> member: a compaction is complete, has failed or was refused.
struct CompactionEnded {
  std::optional<Error> error;
  std::uint64_t bytes_before = 0;  // of the store's file
  std::uint64_t bytes_after = 0;
  bool is_estimate = false;
  std::uint64_t plain_bytes = 0;  // see compact::Answer
};

/// member -> checkpoint: the shard has had no writes for a while, and the store has all of them.
struct ShardIdle {};

/// member -> checkpoint: check the whole store now, at full speed. Answered by StoreScrubbed or StoreDamaged.
/// A later request replaces an earlier one.
struct ScrubStore {
  std::uint64_t token = 0;
};

/// checkpoint -> member: a scrub that began after that request has found no damage.
struct StoreScrubbed {
  std::uint64_t token = 0;
};

/// checkpoint -> member: a scrub or a compaction has found damage.
struct StoreDamaged {
  Error error;
};

/// member -> reader: bring these parts of a store's file into the page cache.
struct LoadPages {
  std::uint64_t token = 0;  // 0: nobody waits, and there is no answer
  std::shared_ptr<CachedFile> file;
  std::vector<ByteRange> ranges;
};

/// reader -> member, the answer.
struct PagesLoaded {
  std::uint64_t token = 0;
  bool has_failed = false;
};

/// any local actor -> registrar: make this change, which is tried until its outcome is known. Nothing else
/// may be assumed until then (R13).
struct ProposeChange {
  TopologyChange change;
  TimePoint expires = kNever;  // from then on the registrar puts it into no further round
};

enum class ChangeOutcome : std::uint8_t {
  chosen,     ///< it is in the register's history
  lost,       ///< it is not, and never will be
  overtaken,  ///< it may be or not, but others have changed its shards since: only the topology says what
              ///< holds
  refused,    ///< nothing was tried: it breaks a rule, or too many wait
};

/// member -> registrar: an operator has given up the nodes that do not answer, though the register cannot be
/// read without them: it is to begin anew from what the others remember.
struct BeginRegisterAnew {};

/// registrar -> whoever proposed it, once.
struct ChangeSettled {
  std::uint64_t change = 0;
  ChangeOutcome outcome = ChangeOutcome::refused;
  TopologyPtr
      topology;  // the newest chosen, by which it was decided; nullptr when refused before there is one
  Error error;   // when refused
};

/// any local actor -> registrar: a full round, begun after this came.
struct ReadRegister {
  std::uint64_t token = 0;
};

/// registrar -> whoever asked.
struct RegisterRead {
  std::uint64_t token = 0;
  TopologyPtr topology;
};

/// registrar -> its listeners, when it changes: whether a majority of the keepers has answered lately.
struct RegisterReach {
  bool isolated = true;
  bool is_superseded = false;  // the last topology that they got belongs to a history that has been replaced
};

/// registrar -> router, the answer to StatusQuery.
struct RegisterReport {
  std::uint64_t token = 0;
  bool isolated = true;
  std::vector<KeeperStatus> keepers;
  std::optional<NodeCondition> condition{};  // why the register waits for an operator
};

/// registrar -> the keeper beside it: this was chosen at that ballot.
struct TopologyChosen {
  Ballot ballot;
  TopologyPtr topology;
};

/// primary -> quota: the node's QuotaLedger has work. quota -> primary: what it has waited for may have come.
struct QuotaChanged {};

using AnyMessage = std::variant<
    TopologyChanged, ClientRequest, ClientReply, StatusQuery, StatusReport,
    EventFrame, peer::ReplicaAck, peer::PullRequest, peer::PullReply, peer::SnapshotRequest,
    peer::SnapshotReply, OpenLog, LogRecovered, ContinueRecovery, LogOpened, ResetLog, AppendFrame, Durable,
    TrimLog, ReadLog, LogRead, LogReadFailed, LogBlocked, LogFailed, CutLog, ReadEpochs, LogEpochs,
    SetAsideWrites, WritesSetAside, WriteCheckpoint, CheckpointWritten, DiscardMemtable, CheckpointFailed,
    BeginImport, ImportBegun, ImportRecords, RecordsImported, ImportFailed, peer::RegisterPrepare,
    peer::RegisterPromise, peer::RegisterAccept, peer::RegisterAccepted, peer::RegisterNack,
    peer::RegisterPoll, peer::RegisterState, peer::RegisterChosen, peer::Heartbeat, peer::LeaseGrant,
    ProposeChange, ChangeSettled, ReadRegister, RegisterRead, RegisterReach, TopologyChosen, HandOver,
    ForcePromotion, ControlReport, RegisterReport, peer::ChangesRequest, peer::ChangesReply, OpenWatch,
    CloseWatch, WatchTaken, WatchSubscription, WatchNews, WatchBroadcast, peer::RegisterRecall,
    peer::CopyQuery, peer::CopyState, BeginRegisterAnew, peer::TimeRequest, peer::TimeReply, Stopping,
    peer::NodeQuery, peer::NodeState, ChangeLayout, Listen, MemberStarted, peer::SlotsRequest,
    peer::SlotsReply, peer::ReplicaRoom, peer::RegisterCastingVote, LoadPages, PagesLoaded, CompactStore,
    CompactionEnded, ShardIdle, ScrubStore, StoreScrubbed, StoreDamaged, peer::DamageReport,
    peer::SourceChecked, peer::TransactionStep, peer::KeyLeaseNews, peer::CopyCondition,
    peer::QuotaReport, QuotaChanged, peer::CutRequest, peer::CutReply, RoundEnded>;

template <class Kind, class Variant>
inline constexpr bool kIsAlternative = false;
template <class Kind, class... Kinds>
inline constexpr bool kIsAlternative<Kind, std::variant<Kinds...>> = (std::is_same_v<Kind, Kinds> || ...);

/// One of them. A class of its own, so that what a variant of so many needs to be moved and destroyed is
/// compiled once, in message.cpp, and not wherever messages are handed on: that took a third of the build.
class Message : public AnyMessage {
 public:
  Message();
  template <class Kind>
  requires kIsAlternative<Kind, AnyMessage> Message(Kind&& message) : Message() {
    set(std::forward<Kind>(message));
  }
  template <class Kind>
  requires kIsAlternative<Kind, AnyMessage> Message(const Kind& message) : Message(Kind(message)) {}
  // Every request makes these two, so they are constructed in place.
  Message(ClientRequest&& request) noexcept;
  Message(ClientReply&& reply) noexcept;
  /// Requires a message without a call.
  Message(const Message&);
  Message(Message&&) noexcept;
  Message& operator=(const Message&);
  Message& operator=(Message&&) noexcept;
  ~Message();

 private:
  template <class Kind>
  void set(Kind&& message);
  template <class Variant>
  friend struct SettersOf;
};

/// The message's name, for traces and logs.
const char* name_of(const Message& message);

/// It has constructors, because GCC fills an aggregate with zeros first.
struct Envelope {
  Envelope() = default;
  template <std::convertible_to<Message> Kind = Message>
  Envelope(const Address& sender, const Address& receiver, Kind&& content)
      : from(sender), to(receiver), message(std::forward<Kind>(content)) {}

  Address from;
  Address to;
  Message message;
};

}  // namespace dkv
