#include "messages/peer/peer.hpp"

#include <xxhash.h>

#include "messages/admin/backup.hpp"
#include "messages/codec/fields.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/compat.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/epoch_list.hpp"

namespace dkv::peer {

// The wire format, in the order of Body. A released list never changes: readers refuse a field more or less.

void list_fields(auto& io, Is<KeeperIdentity> auto& m) { io(m.incarnation, m.since); }

void list_fields(auto& io, Is<ReplicaAck> auto& m) {
  io(Feature{0}, m.shard, m.epoch, m.durable, m.process, m.incarnation);
}
void list_fields(auto& io, Is<PullRequest> auto& m) {
  const std::size_t count = io.varying_array(m.name != 0 ? 7 : 6);
  io.elements(m.shard, m.process, m.request, m.from, m.max_bytes);
  if (count == 7) io.elements(m.name);
  io.require(count == (m.name != 0 ? 7 : 6));
}
void list_fields(auto& io, Is<PullReply> auto& m) {
  io(Feature{0}, m.shard, m.process, m.request, at_most(m.outcome, PullOutcome::too_old), m.epoch, m.head,
     m.commit, at_most(m.frames, kMaxMessageBytes), at_most(m.epochs, kMaxLogEpochs));
}
void list_fields(auto& io, Is<SnapshotRequest> auto& m) {
  io(Feature{0}, m.shard, m.process, m.request, at_most(m.from_key, kMaxKeyBytes), m.max_bytes);
}
void list_fields(auto& io, Is<SnapshotReply> auto& m) {
  io(Feature{0}, m.shard, m.process, m.request, at_most(m.outcome, SnapshotOutcome::refused), m.epoch, m.at,
     at_most(m.next_key, kMaxKeyBytes), at_most(m.records, kMaxMessageBytes));
}
void list_fields(auto& io, Is<RegisterPrepare> auto& m) { io(Feature{0}, m.ballot, m.known); }
void list_fields(auto& io, Is<RegisterPromise> auto& m) {
  io(Feature{0}, m.ballot, m.keeper, m.accepted, at_most(m.topology, kMaxTopologyBytes));
}
void list_fields(auto& io, Is<RegisterAccept> auto& m) {
  io(Feature{0}, m.ballot, at_most(m.topology, kMaxTopologyBytes));
}
void list_fields(auto& io, Is<RegisterAccepted> auto& m) { io(Feature{0}, m.ballot, m.keeper); }
void list_fields(auto& io, Is<RegisterNack> auto& m) { io(Feature{0}, m.ballot, m.promised); }
void list_fields(auto& io, Is<RegisterPoll> auto& m) { io(Feature{0}, m.process, m.request, m.known); }
void list_fields(auto& io, Is<RegisterState> auto& m) {
  io(Feature{0}, m.process, m.request, m.keeper, m.accepted, at_most(m.topology, kMaxTopologyBytes));
}
void list_fields(auto& io, Is<RegisterChosen> auto& m) {
  io(Feature{0}, m.ballot, at_most(m.topology, kMaxTopologyBytes));
}
void list_fields(auto& io, Is<Heartbeat> auto& m) { io(Feature{0}, m.shard, m.epoch, m.process, m.sent_ns); }
void list_fields(auto& io, Is<LeaseGrant> auto& m) {
  io(Feature{0}, m.shard, m.epoch, m.process, m.sent_ns, m.incarnation);
}
void list_fields(auto& io, Is<ChangesRequest> auto& m) {
  const std::size_t count = io.varying_array(m.prefixes.empty() ? 6 : 7);
  io.elements(m.shard, m.process, m.request, m.from, m.max_bytes);
  if (count == 7) io.elements(strings_of_at_most(m.prefixes, kMaxChangesPrefixes, kMaxKeyBytes));
  io.require(count == (m.prefixes.empty() ? 6 : 7));
}
void list_fields(auto& io, Is<ChangesReply> auto& m) {
  const std::size_t count = io.varying_array(m.clock_ms != 0 ? 8 : 7);
  io.elements(m.shard, m.process, m.request, at_most(m.outcome, PullOutcome::too_old), m.upto,
              at_most(m.frames, kMaxMessageBytes));
  if (count == 8) io.elements(m.clock_ms);
  io.require(count == (m.clock_ms != 0 ? 8 : 7));
}
void list_fields(auto& io, Is<Hello> auto& m) { io(Feature{0}, m.feature, m.asks); }
void list_fields(auto& io, Is<Piece> auto& m) {
  io(Feature{1}, m.message, at_most(m.size, kMaxMessageBytes), at_most(m.offset, kMaxMessageBytes),
     at_most(m.bytes, kMaxPieceBytes));
  io.require(!m.bytes.empty() && m.offset + m.bytes.size() <= m.size);
}
void list_fields(auto& io, Is<PieceReceipt> auto& m) {
  io(Feature{1}, m.message, at_most(m.upto, kMaxMessageBytes));
}
void list_fields(auto& io, Is<RegisterRecall> auto& m) { io(Feature{1}, m.process, m.known); }
void list_fields(auto& io, Is<CopyQuery> auto& m) { io(Feature{1}, m.shard, m.process, m.request); }
void list_fields(auto& io, Is<CopyState> auto& m) {
  io(Feature{1}, m.shard, m.process, m.request, at_most(m.part, CopyPart::opening), m.commit,
     at_most(m.epochs, kMaxLogEpochs));
}
void list_fields(auto& io, Is<TimeRequest> auto& m) { io(Feature{1}, m.shard, m.process, m.sent_ms); }
void list_fields(auto& io, Is<TimeReply> auto& m) {
  const std::size_t count = io.varying_array(m.backed_up_ms != 0 ? 5 : 4);
  io.elements(Feature{1}, m.shard, m.process, m.sent_ms, at_most(m.time_ms, kMaxTimeMs));
  if (count == 5) io.elements(at_most(m.backed_up_ms, kMaxTimeMs));
  io.require(count == (m.backed_up_ms != 0 ? 5U : 4U));
}
void list_fields(auto& io, Is<NodeQuery> auto& m) {
  io(Feature{2}, m.process, m.request);
}
void list_fields(auto& io, Is<CopySize> auto& m) { io(wire_name(m.shard), m.bytes); }
void list_fields(auto& io, Is<NodeState> auto& m) {
  const std::size_t count = io.varying_array(!m.health ? 3 : m.copies.empty() ? 4 : 5);
  io.elements(Feature{2}, m.process, m.request, m.keeper);
  if (count >= 4) io.elements(present(m.health));
  if (count == 5) io.elements(at_most(m.copies, kAnyCount));
  io.require(count == 3 || count == 4 || (count == 5 && !m.copies.empty()));
}
void list_fields(auto& io, Is<SlotsRequest> auto& m) {
  io(Feature{2}, m.shard, m.process, m.request, m.taker, m.placement, at_most(m.wanted, SlotsWanted::rest),
     m.from, at_most(m.from_key, kMaxKeyBytes), m.max_bytes);
}
void list_fields(auto& io, Is<SlotsReply> auto& m) {
  const std::size_t count = io.varying_array(m.epochs.empty() ? 13 : 14);
  io.elements(Feature{2}, m.shard, m.process, m.request, at_most(m.outcome, PullOutcome::too_old), m.at,
              at_most(m.next_key, kMaxKeyBytes), at_most(m.time_ms, kMaxTimeMs), m.held, m.last, m.records,
              at_most(m.events, kMaxMessageBytes));
  if (count == 14) io.elements(at_most(m.epochs, EpochList::kMaxRecentBytes));
  io.require(count == (m.epochs.empty() ? 13U : 14U));
}
void list_fields(auto& io, Is<ReplicaRoom> auto& m) {
  const std::size_t count = io.varying_array(m.headroom != Headroom{} ? 4 : 2);
  io.elements(Feature{count == 4 ? 7U : 3U}, m.shard, m.bytes);
  if (count == 4) io.elements(m.headroom.now, m.headroom.later);
  io.require(count == (m.headroom != Headroom{} ? 4 : 2));
}
void list_fields(auto& io, Is<RegisterCastingVote> auto& m) {
  io(Feature{3}, m.ballot, m.keeper, at_most(m.topology, kMaxTopologyBytes));
}
void list_fields(auto& io, Is<DamageReport> auto& m) { io(Feature{5}, m.shard, m.process, m.incarnation); }
void list_fields(auto& io, Is<SourceChecked> auto& m) { io(Feature{5}, m.shard, m.process, m.epoch); }
void list_fields(auto& io, Is<Identity> auto& m) {
  const std::size_t count = io.varying_array(m.site != 0 ? 6 : 5);
  io.elements(Feature{0}, at_most(m.founders, kMaxFounders), m.version, at_most(m.keepers, kMaxFounders),
              m.echo, text_of_at_most(m.address, kMaxEndpointBytes));
  if (count == 6) io.elements(m.site);
  io.require(count == (m.site != 0 ? 6U : 5U));
}
void list_fields(auto& io, Is<TransactionStep> auto& m) {
  io(Feature{6}, m.shard, m.from, at_most(m.kind, TransactionStep::Kind::wound), m.attempt, m.home, m.clock,
     m.ticket, m.slot, m.version, m.refused, m.topology_version, m.seen,
     at_most(m.payload, kMaxMessageBytes));
  io.require(m.home.value < kWireSlots && m.slot.value < kWireSlots);
}
void list_fields(auto& io, Is<KeyLeaseState> auto& m) { io(m.lease, at_most(m.left_ms, kMaxTimeMs)); }
void list_fields(auto& io, Is<KeyLeaseNews> auto& m) {
  io(Feature{6}, m.shard, m.from, m.asks, at_most(m.leases, kMaxKeyLeaseStates));
}
void list_fields(auto& io, Is<CopyCondition> auto& m) {
  io(Feature{7}, m.shard, m.is_busy, m.is_slow, m.is_low, m.is_full, m.given_up, m.moves);
}
void list_fields(auto& io, Is<CutRequest> auto& m) {
  io(Feature{8}, m.shard, m.process, m.request, at_most(m.query, backup::kMaxCutStepBytes));
}
void list_fields(auto& io, Is<CutReply> auto& m) {
  io(Feature{8}, m.shard, m.process, m.request, at_most(m.code, kLastErrc),
     at_most(m.answer, backup::kMaxCutStepBytes));
}
void list_fields(auto& io, Is<QuotaReport> auto& m) {
  io(Feature{7}, m.process, m.serial, m.seen_process, m.seen_serial, m.asks,
     at_most(m.sums, kMaxMessageBytes));
}

namespace {

// A pull's answer with the most epochs, six each.
constexpr std::size_t kMaxTokens = 32 + 6 * kMaxLogEpochs;
static_assert(16 + 7 * kMaxKeyLeaseStates <= kMaxTokens);
constexpr std::size_t kChecksumBytes = sizeof(std::uint64_t);

std::uint64_t checksum_of(std::string_view message) { return XXH3_64bits(message.data(), message.size()); }

struct FeatureFinder {
  void operator()(Feature feature, const auto&...) { found = feature; }
  std::size_t varying_array(std::size_t count) { return count; }
  void elements(const auto&...) {}
  void elements(Feature feature, const auto&...) { found = feature; }
  void require(bool) {}
  Feature found;
};

}  // namespace

std::uint64_t feature_of(const Body& body) {
  FeatureFinder finder;
  std::visit([&](const auto& one) { list_fields(finder, one); }, body);
  return finder.found.number;
}

std::string encode(const Message& message) {
  std::string bytes;
  Packer out(bytes);
  out.array(5)
      .uint(kVersion)
      .uint(message.body.index() + 1)
      .uint(message.from.value)
      .uint(message.topology_id);
  FieldWriter writer(out);
  std::visit([&](const auto& body) { list_fields(writer, body); }, message.body);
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
  const std::uint64_t type = in.uint();
  Message message;
  message.from = NodeId{static_cast<std::uint32_t>(in.uint(UINT32_MAX))};
  message.topology_id = in.uint();
  read_alternative(in, type, message.body);
  if (!in.done()) return Error{Errc::bad_request, "the peer message is malformed"};
  return message;
}

}  // namespace dkv::peer
