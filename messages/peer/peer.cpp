#include "messages/peer/peer.hpp"

#include <xxhash.h>

#include "messages/codec/little_endian.hpp"
#include "messages/codec/pack.hpp"
#include "messages/codec/pack_founders.hpp"
#include "messages/codec/pack_position.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/compat.hpp"
#include "messages/limits.hpp"
#include "messages/peer/pack_ballot.hpp"

namespace dkv::peer {

namespace {

// A pull's answer with the most epochs, four each.
constexpr std::size_t kMaxTokens = 32 + 4 * kMaxLogEpochs;
constexpr std::size_t kChecksumBytes = sizeof(std::uint64_t);

std::uint64_t checksum_of(std::string_view message) { return XXH3_64bits(message.data(), message.size()); }

enum class Type : std::uint8_t {
  replica_ack = 1,
  pull_request = 2,
  pull_reply = 3,
  snapshot_request = 4,
  snapshot_reply = 5,
  register_prepare = 6,
  register_promise = 7,
  register_accept = 8,
  register_accepted = 9,
  register_nack = 10,
  register_poll = 11,
  register_state = 12,
  register_chosen = 13,
  heartbeat = 14,
  lease_grant = 15,
  changes_request = 16,
  changes_reply = 17,
  hello = 18,  // the last one that may be sent to any node
  piece = 19,
  piece_receipt = 20,
  register_recall = 21,
  copy_query = 22,
  copy_state = 23,
  time_request = 24,
  time_reply = 25,  // the last one of feature 1
  node_query = 26,
  node_state = 27,
  slots_request = 28,
  slots_reply = 29,  // the last one of feature 2
  replica_room = 30,
  register_casting_vote = 31,  // the last one of feature 3
  damage_report = 32,
  source_checked = 33,
  identity = 34
};

ShardId read_shard(Unpacker& in) { return ShardId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))}; }

void pack_keeper(Packer& out, const KeeperIdentity& keeper) {
  out.array(2).uint(keeper.incarnation).uint(keeper.since);
}

KeeperIdentity read_keeper(Unpacker& in) {
  KeeperIdentity keeper;
  in.array(2);
  keeper.incarnation = in.uint();
  keeper.since = in.uint();
  return keeper;
}

void pack(Packer& out, const ReplicaAck& body) {
  out.array(6).uint(body.shard.value).uint(body.epoch.value);
  pack_position(out, body.durable);
  out.uint(body.process).uint(body.incarnation);
}

void pack(Packer& out, const PullRequest& body) {
  out.array(6).uint(body.shard.value).uint(body.process).uint(body.request);
  pack_position(out, body.from);
  out.uint(body.max_bytes);
}

void pack_epochs(Packer& out, const std::vector<EpochRange>& epochs) {
  out.array(epochs.size());
  for (const EpochRange& range : epochs)
    out.array(3).uint(range.epoch.value).uint(range.first.value).uint(range.last.value);
}

std::vector<EpochRange> read_epochs(Unpacker& in) {
  const std::size_t count = in.array();
  if (count > kMaxLogEpochs) in.fail();
  std::vector<EpochRange> epochs;
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    in.array(3);
    EpochRange& range = epochs.emplace_back();
    range.epoch = Epoch{in.uint()};
    range.first = Seq{in.uint()};
    range.last = Seq{in.uint()};
  }
  return epochs;
}

void pack(Packer& out, const PullReply& body) {
  out.array(10).uint(body.shard.value).uint(body.process).uint(body.request);
  out.uint(static_cast<std::uint64_t>(body.outcome)).uint(body.epoch.value);
  pack_position(out, body.head);
  out.uint(body.commit.value).bytes(body.frames);
  pack_epochs(out, body.epochs);
}

void pack(Packer& out, const SnapshotRequest& body) {
  out.array(5).uint(body.shard.value).uint(body.process).uint(body.request);
  out.bytes(body.from_key).uint(body.max_bytes);
}

void pack(Packer& out, const SnapshotReply& body) {
  out.array(9).uint(body.shard.value).uint(body.process).uint(body.request);
  out.uint(static_cast<std::uint64_t>(body.outcome)).uint(body.epoch.value);
  pack_position(out, body.at);
  out.bytes(body.next_key).bytes(body.records);
}

void pack(Packer& out, const ChangesRequest& body) {
  out.array(6).uint(body.shard.value).uint(body.process).uint(body.request);
  pack_position(out, body.from);
  out.uint(body.max_bytes);
}

void pack(Packer& out, const ChangesReply& body) {
  out.array(7).uint(body.shard.value).uint(body.process).uint(body.request);
  out.uint(static_cast<std::uint64_t>(body.outcome));
  pack_position(out, body.upto);
  out.bytes(body.frames);
}

void pack(Packer& out, const Heartbeat& body) {
  out.array(4).uint(body.shard.value).uint(body.epoch.value).uint(body.process).uint(body.sent_ns);
}

void pack(Packer& out, const LeaseGrant& body) {
  out.array(5).uint(body.shard.value).uint(body.epoch.value).uint(body.process).uint(body.sent_ns);
  out.uint(body.incarnation);
}

void pack(Packer& out, const RegisterPrepare& body) {
  out.array(2);
  pack_ballot(out, body.ballot);
  pack_ballot(out, body.known);
}

void pack(Packer& out, const RegisterPromise& body) {
  out.array(4);
  pack_ballot(out, body.ballot);
  pack_keeper(out, body.keeper);
  pack_ballot(out, body.accepted);
  out.bytes(body.topology);
}

void pack(Packer& out, const RegisterAccept& body) {
  out.array(2);
  pack_ballot(out, body.ballot);
  out.bytes(body.topology);
}

void pack(Packer& out, const RegisterAccepted& body) {
  out.array(2);
  pack_ballot(out, body.ballot);
  pack_keeper(out, body.keeper);
}

void pack(Packer& out, const RegisterCastingVote& body) {
  out.array(3);
  pack_ballot(out, body.ballot);
  pack_keeper(out, body.keeper);
  out.bytes(body.topology);
}

void pack(Packer& out, const RegisterNack& body) {
  out.array(2);
  pack_ballot(out, body.ballot);
  pack_ballot(out, body.promised);
}

void pack(Packer& out, const RegisterPoll& body) {
  out.array(3).uint(body.process).uint(body.request);
  pack_ballot(out, body.known);
}

void pack(Packer& out, const RegisterRecall& body) {
  out.array(2).uint(body.process);
  pack_ballot(out, body.known);
}

void pack(Packer& out, const CopyQuery& body) {
  out.array(3).uint(body.shard.value).uint(body.process).uint(body.request);
}

void pack(Packer& out, const CopyState& body) {
  out.array(6).uint(body.shard.value).uint(body.process).uint(body.request);
  out.uint(static_cast<std::uint64_t>(body.part)).uint(body.commit.value);
  pack_epochs(out, body.epochs);
}

void pack(Packer& out, const RegisterState& body) {
  out.array(5).uint(body.process).uint(body.request);
  pack_keeper(out, body.keeper);
  pack_ballot(out, body.accepted);
  out.bytes(body.topology);
}

void pack(Packer& out, const RegisterChosen& body) {
  out.array(2);
  pack_ballot(out, body.ballot);
  out.bytes(body.topology);
}

void pack(Packer& out, const TimeRequest& body) {
  out.array(3).uint(body.shard.value).uint(body.process).uint(body.sent_ms);
}

void pack(Packer& out, const TimeReply& body) {
  out.array(4).uint(body.shard.value).uint(body.process).uint(body.sent_ms).uint(body.time_ms);
}

void pack(Packer& out, const NodeQuery& body) { out.array(2).uint(body.process).uint(body.request); }

void pack(Packer& out, const NodeState& body) {
  out.array(3).uint(body.process).uint(body.request).uint(body.keeper);
}

void pack(Packer& out, const SlotsRequest& body) {
  out.array(10).uint(body.shard.value).uint(body.process).uint(body.request);
  out.uint(body.taker.value).uint(body.placement).uint(static_cast<std::uint64_t>(body.wanted));
  pack_position(out, body.from);
  out.bytes(body.from_key).uint(body.max_bytes);
}

void pack(Packer& out, const SlotsReply& body) {
  out.array(13).uint(body.shard.value).uint(body.process).uint(body.request);
  out.uint(static_cast<std::uint64_t>(body.outcome));
  pack_position(out, body.at);
  out.bytes(body.next_key).uint(body.time_ms).uint(body.held);
  pack_position(out, body.last);
  out.uint(body.records).bytes(body.events);
}

void pack(Packer& out, const ReplicaRoom& body) { out.array(2).uint(body.shard.value).uint(body.bytes); }

void pack(Packer& out, const DamageReport& body) {
  out.array(3).uint(body.shard.value).uint(body.process).uint(body.incarnation);
}

void pack(Packer& out, const SourceChecked& body) {
  out.array(3).uint(body.shard.value).uint(body.process).uint(body.epoch.value);
}

void pack(Packer& out, const Identity& body) {
  out.array(5);
  pack_founders(out, body.founders);
  out.uint(body.version).array(body.keepers.size());
  for (const KeeperIdentity& keeper : body.keepers) pack_keeper(out, keeper);
  out.uint(body.echo).text(body.address);
}

void pack(Packer& out, const Hello& body) { out.array(2).uint(body.feature).boolean(body.asks); }

void pack(Packer& out, const Piece& body) {
  out.array(4).uint(body.message).uint(body.size).uint(body.offset).bytes(body.bytes);
}

void pack(Packer& out, const PieceReceipt& body) { out.array(2).uint(body.message).uint(body.upto); }

Type type_of(const ReplicaAck&) { return Type::replica_ack; }
Type type_of(const PullRequest&) { return Type::pull_request; }
Type type_of(const PullReply&) { return Type::pull_reply; }
Type type_of(const SnapshotRequest&) { return Type::snapshot_request; }
Type type_of(const SnapshotReply&) { return Type::snapshot_reply; }
Type type_of(const ChangesRequest&) { return Type::changes_request; }
Type type_of(const ChangesReply&) { return Type::changes_reply; }
Type type_of(const Heartbeat&) { return Type::heartbeat; }
Type type_of(const LeaseGrant&) { return Type::lease_grant; }
Type type_of(const RegisterRecall&) { return Type::register_recall; }
Type type_of(const CopyQuery&) { return Type::copy_query; }
Type type_of(const CopyState&) { return Type::copy_state; }
Type type_of(const RegisterPrepare&) { return Type::register_prepare; }
Type type_of(const RegisterPromise&) { return Type::register_promise; }
Type type_of(const RegisterAccept&) { return Type::register_accept; }
Type type_of(const RegisterAccepted&) { return Type::register_accepted; }
Type type_of(const RegisterCastingVote&) { return Type::register_casting_vote; }
Type type_of(const RegisterNack&) { return Type::register_nack; }
Type type_of(const RegisterPoll&) { return Type::register_poll; }
Type type_of(const RegisterState&) { return Type::register_state; }
Type type_of(const RegisterChosen&) { return Type::register_chosen; }
Type type_of(const Identity&) { return Type::identity; }
Type type_of(const Hello&) { return Type::hello; }
Type type_of(const Piece&) { return Type::piece; }
Type type_of(const PieceReceipt&) { return Type::piece_receipt; }
Type type_of(const TimeRequest&) { return Type::time_request; }
Type type_of(const TimeReply&) { return Type::time_reply; }
Type type_of(const NodeQuery&) { return Type::node_query; }
Type type_of(const NodeState&) { return Type::node_state; }
Type type_of(const SlotsRequest&) { return Type::slots_request; }
Type type_of(const SlotsReply&) { return Type::slots_reply; }
Type type_of(const ReplicaRoom&) { return Type::replica_room; }
Type type_of(const DamageReport&) { return Type::damage_report; }
Type type_of(const SourceChecked&) { return Type::source_checked; }

ReplicaAck read_replica_ack(Unpacker& in) {
  ReplicaAck body;
  in.array(6);
  body.shard = read_shard(in);
  body.epoch = Epoch{in.uint()};
  body.durable = read_position(in);
  body.process = in.uint();
  body.incarnation = in.uint();
  return body;
}

PullRequest read_pull_request(Unpacker& in) {
  PullRequest body;
  in.array(6);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.from = read_position(in);
  body.max_bytes = in.uint();
  return body;
}

PullReply read_pull_reply(Unpacker& in) {
  PullReply body;
  in.array(10);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.outcome = static_cast<PullOutcome>(in.uint(static_cast<std::uint64_t>(PullOutcome::too_old)));
  body.epoch = Epoch{in.uint()};
  body.head = read_position(in);
  body.commit = Seq{in.uint()};
  body.frames = std::string(in.bytes(kMaxMessageBytes));
  body.epochs = read_epochs(in);
  return body;
}

SnapshotRequest read_snapshot_request(Unpacker& in) {
  SnapshotRequest body;
  in.array(5);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.from_key = std::string(in.bytes(kMaxKeyBytes));
  body.max_bytes = in.uint();
  return body;
}

SnapshotReply read_snapshot_reply(Unpacker& in) {
  SnapshotReply body;
  in.array(9);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.outcome = static_cast<SnapshotOutcome>(in.uint(static_cast<std::uint64_t>(SnapshotOutcome::refused)));
  body.epoch = Epoch{in.uint()};
  body.at = read_position(in);
  body.next_key = std::string(in.bytes(kMaxKeyBytes));
  body.records = std::string(in.bytes(kMaxMessageBytes));
  return body;
}

ChangesRequest read_changes_request(Unpacker& in) {
  ChangesRequest body;
  in.array(6);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.from = read_position(in);
  body.max_bytes = in.uint();
  return body;
}

ChangesReply read_changes_reply(Unpacker& in) {
  ChangesReply body;
  in.array(7);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.outcome = static_cast<PullOutcome>(in.uint(static_cast<std::uint64_t>(PullOutcome::too_old)));
  body.upto = read_position(in);
  body.frames = std::string(in.bytes(kMaxMessageBytes));
  return body;
}

Heartbeat read_heartbeat(Unpacker& in) {
  Heartbeat body;
  in.array(4);
  body.shard = read_shard(in);
  body.epoch = Epoch{in.uint()};
  body.process = in.uint();
  body.sent_ns = in.uint();
  return body;
}

LeaseGrant read_lease_grant(Unpacker& in) {
  LeaseGrant body;
  in.array(5);
  body.shard = read_shard(in);
  body.epoch = Epoch{in.uint()};
  body.process = in.uint();
  body.sent_ns = in.uint();
  body.incarnation = in.uint();
  return body;
}

RegisterPrepare read_register_prepare(Unpacker& in) {
  RegisterPrepare body;
  in.array(2);
  body.ballot = read_ballot(in);
  body.known = read_ballot(in);
  return body;
}

RegisterPromise read_register_promise(Unpacker& in) {
  RegisterPromise body;
  in.array(4);
  body.ballot = read_ballot(in);
  body.keeper = read_keeper(in);
  body.accepted = read_ballot(in);
  body.topology = std::string(in.bytes(kMaxTopologyBytes));
  return body;
}

RegisterAccept read_register_accept(Unpacker& in) {
  RegisterAccept body;
  in.array(2);
  body.ballot = read_ballot(in);
  body.topology = std::string(in.bytes(kMaxTopologyBytes));
  return body;
}

RegisterAccepted read_register_accepted(Unpacker& in) {
  RegisterAccepted body;
  in.array(2);
  body.ballot = read_ballot(in);
  body.keeper = read_keeper(in);
  return body;
}

RegisterCastingVote read_register_casting_vote(Unpacker& in) {
  RegisterCastingVote body;
  in.array(3);
  body.ballot = read_ballot(in);
  body.keeper = read_keeper(in);
  body.topology = std::string(in.bytes(kMaxTopologyBytes));
  return body;
}

RegisterNack read_register_nack(Unpacker& in) {
  RegisterNack body;
  in.array(2);
  body.ballot = read_ballot(in);
  body.promised = read_ballot(in);
  return body;
}

RegisterPoll read_register_poll(Unpacker& in) {
  RegisterPoll body;
  in.array(3);
  body.process = in.uint();
  body.request = in.uint();
  body.known = read_ballot(in);
  return body;
}

RegisterRecall read_register_recall(Unpacker& in) {
  RegisterRecall body;
  in.array(2);
  body.process = in.uint();
  body.known = read_ballot(in);
  return body;
}

CopyQuery read_copy_query(Unpacker& in) {
  CopyQuery body;
  in.array(3);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  return body;
}

CopyState read_copy_state(Unpacker& in) {
  CopyState body;
  in.array(6);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.part = static_cast<CopyPart>(in.uint(static_cast<std::uint64_t>(CopyPart::opening)));
  body.commit = Seq{in.uint()};
  body.epochs = read_epochs(in);
  return body;
}

RegisterState read_register_state(Unpacker& in) {
  RegisterState body;
  in.array(5);
  body.process = in.uint();
  body.request = in.uint();
  body.keeper = read_keeper(in);
  body.accepted = read_ballot(in);
  body.topology = std::string(in.bytes(kMaxTopologyBytes));
  return body;
}

RegisterChosen read_register_chosen(Unpacker& in) {
  RegisterChosen body;
  in.array(2);
  body.ballot = read_ballot(in);
  body.topology = std::string(in.bytes(kMaxTopologyBytes));
  return body;
}

TimeRequest read_time_request(Unpacker& in) {
  TimeRequest body;
  in.array(3);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.sent_ms = in.uint();
  return body;
}

TimeReply read_time_reply(Unpacker& in) {
  TimeReply body;
  in.array(4);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.sent_ms = in.uint();
  body.time_ms = in.uint(kMaxTimeMs);
  return body;
}

NodeQuery read_node_query(Unpacker& in) {
  NodeQuery body;
  in.array(2);
  body.process = in.uint();
  body.request = in.uint();
  return body;
}

NodeState read_node_state(Unpacker& in) {
  NodeState body;
  in.array(3);
  body.process = in.uint();
  body.request = in.uint();
  body.keeper = in.uint();
  return body;
}

SlotsRequest read_slots_request(Unpacker& in) {
  SlotsRequest body;
  in.array(10);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.taker = read_shard(in);
  body.placement = in.uint();
  body.wanted = static_cast<SlotsWanted>(in.uint(static_cast<std::uint64_t>(SlotsWanted::rest)));
  body.from = read_position(in);
  body.from_key = std::string(in.bytes(kMaxKeyBytes));
  body.max_bytes = in.uint();
  return body;
}

SlotsReply read_slots_reply(Unpacker& in) {
  SlotsReply body;
  in.array(13);
  body.shard = read_shard(in);
  body.process = in.uint();
  body.request = in.uint();
  body.outcome = static_cast<PullOutcome>(in.uint(static_cast<std::uint64_t>(PullOutcome::too_old)));
  body.at = read_position(in);
  body.next_key = std::string(in.bytes(kMaxKeyBytes));
  body.time_ms = in.uint(kMaxTimeMs);
  body.held = in.uint();
  body.last = read_position(in);
  body.records = in.uint();
  body.events = std::string(in.bytes(kMaxMessageBytes));
  return body;
}

ReplicaRoom read_replica_room(Unpacker& in) {
  ReplicaRoom body;
  in.array(2);
  body.shard = read_shard(in);
  body.bytes = in.uint();
  return body;
}

DamageReport read_damage_report(Unpacker& in) {
  in.array(3);
  return {read_shard(in), in.uint(), in.uint()};
}

SourceChecked read_source_checked(Unpacker& in) {
  in.array(3);
  return {read_shard(in), in.uint(), Epoch{in.uint()}};
}

Identity read_identity(Unpacker& in) {
  Identity body;
  in.array(5);
  body.founders = read_founders(in);
  body.version = in.uint();
  const std::size_t keepers = in.array();
  if (keepers > kMaxFounders) in.fail();
  for (std::size_t i = 0; i < keepers && in.ok(); ++i) body.keepers.push_back(read_keeper(in));
  body.echo = in.uint();
  body.address = in.bytes(kMaxEndpointBytes);
  return body;
}

Hello read_hello(Unpacker& in) {
  Hello body;
  in.array(2);
  body.feature = in.uint();
  body.asks = in.boolean();
  return body;
}

Piece read_piece(Unpacker& in) {
  Piece body;
  in.array(4);
  body.message = in.uint();
  body.size = in.uint(kMaxMessageBytes);
  body.offset = in.uint(kMaxMessageBytes);
  body.bytes = std::string(in.bytes(kMaxPieceBytes));
  if (body.bytes.empty() || body.offset + body.bytes.size() > body.size) in.fail();
  return body;
}

PieceReceipt read_piece_receipt(Unpacker& in) {
  PieceReceipt body;
  in.array(2);
  body.message = in.uint();
  body.upto = in.uint(kMaxMessageBytes);
  return body;
}

Body read_body(Type type, Unpacker& in) {
  switch (type) {
    case Type::replica_ack:
      return read_replica_ack(in);
    case Type::pull_request:
      return read_pull_request(in);
    case Type::pull_reply:
      return read_pull_reply(in);
    case Type::snapshot_request:
      return read_snapshot_request(in);
    case Type::snapshot_reply:
      return read_snapshot_reply(in);
    case Type::register_prepare:
      return read_register_prepare(in);
    case Type::register_promise:
      return read_register_promise(in);
    case Type::register_accept:
      return read_register_accept(in);
    case Type::register_accepted:
      return read_register_accepted(in);
    case Type::register_casting_vote:
      return read_register_casting_vote(in);
    case Type::register_nack:
      return read_register_nack(in);
    case Type::register_poll:
      return read_register_poll(in);
    case Type::register_state:
      return read_register_state(in);
    case Type::register_recall:
      return read_register_recall(in);
    case Type::copy_query:
      return read_copy_query(in);
    case Type::copy_state:
      return read_copy_state(in);
    case Type::register_chosen:
      return read_register_chosen(in);
    case Type::changes_request:
      return read_changes_request(in);
    case Type::changes_reply:
      return read_changes_reply(in);
    case Type::heartbeat:
      return read_heartbeat(in);
    case Type::lease_grant:
      return read_lease_grant(in);
    case Type::hello:
      return read_hello(in);
    case Type::piece:
      return read_piece(in);
    case Type::piece_receipt:
      return read_piece_receipt(in);
    case Type::time_request:
      return read_time_request(in);
    case Type::time_reply:
      return read_time_reply(in);
    case Type::node_query:
      return read_node_query(in);
    case Type::node_state:
      return read_node_state(in);
    case Type::slots_request:
      return read_slots_request(in);
    case Type::slots_reply:
      return read_slots_reply(in);
    case Type::replica_room:
      return read_replica_room(in);
    case Type::damage_report:
      return read_damage_report(in);
    case Type::source_checked:
      return read_source_checked(in);
    case Type::identity:
      return read_identity(in);
  }
  in.fail();
  return {};
}

}  // namespace

std::uint64_t feature_of(const Body& body) {
  if (const auto* query = std::get_if<NodeQuery>(&body);
      query && (query->request & compat::kAsksForUsers) != 0)
    return 4;
  const Type type = std::visit([](const auto& one) { return type_of(one); }, body);
  if (type <= Type::hello || type == Type::identity) return 0;
  if (type <= Type::time_reply) return 1;
  if (type <= Type::slots_reply) return 2;
  return type <= Type::register_casting_vote ? 3 : 5;
}

std::string encode(const Message& message) {
  std::string bytes;
  Packer out(bytes);
  std::visit(
      [&](const auto& body) {
        out.array(5).uint(kVersion).uint(static_cast<std::uint64_t>(type_of(body))).uint(message.from.value);
        out.uint(message.topology_id);
        pack(out, body);
      },
      message.body);
  append_little_endian(bytes, checksum_of(bytes));
  return bytes;
}

Result<Message> decode(std::string_view bytes) {
  if (bytes.size() < kChecksumBytes) return Error{Errc::bad_request, "the peer message is truncated"};
  const std::size_t size = bytes.size() - kChecksumBytes;
  if (get_little_endian<std::uint64_t>(bytes, size) != checksum_of(bytes.substr(0, size)))
    return Error{Errc::bad_request, "peer message checksum mismatch"};
  bytes = bytes.substr(0, size);
  thread_local Unpacker in;
  in.parse(bytes, kMaxTokens);
  if (in.array() == 0) in.fail();
  const std::uint64_t version = in.uint();
  if (in.ok() && version != kVersion) {
    return Error{Errc::wrong_version, "unsupported peer protocol version " + std::to_string(version) +
                                          "; this node supports version " + std::to_string(kVersion)};
  }
  const auto type = static_cast<Type>(in.uint(UINT8_MAX));
  Message message;
  message.from = NodeId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  message.topology_id = in.uint();
  message.body = read_body(type, in);
  if (!in.done()) return Error{Errc::bad_request, "the peer message is malformed"};
  return message;
}

}  // namespace dkv::peer
