#include "messages/peer/peer.hpp"

#include <gtest/gtest.h>
#include <map>
#include <rapidcheck.h>
#include <xxhash.h>

#include "messages/codec/little_endian.hpp"
#include "messages/compat.hpp"
#include "messages/limits.hpp"
#include "tests/messages/mutate.hpp"
#include "tests/messages/vector_json.hpp"

namespace dkv {
namespace {

std::uint64_t any() { return *rc::gen::arbitrary<std::uint64_t>(); }
Position any_position() { return {Epoch{any()}, Seq{any()}}; }

Ballot any_ballot() { return {any(), NodeId{*rc::gen::arbitrary<std::uint32_t>()}, any()}; }
std::string any_bytes() { return *rc::gen::arbitrary<std::string>(); }

peer::Body any_register_body() {
  const peer::KeeperIdentity keeper{any(), any()};
  switch (*rc::gen::inRange(0, 9)) {
    case 7:
      return peer::RegisterRecall{any(), any_ballot()};
    case 0:
      return peer::RegisterPrepare{any_ballot(), any_ballot()};
    case 1:
      return peer::RegisterPromise{any_ballot(), keeper, any_ballot(), any_bytes()};
    case 2:
      return peer::RegisterAccept{any_ballot(), any_bytes()};
    case 3:
      return peer::RegisterAccepted{any_ballot(), keeper};
    case 4:
      return peer::RegisterNack{any_ballot(), any_ballot()};
    case 5:
      return peer::RegisterPoll{any(), any(), any_ballot()};
    case 6:
      return peer::RegisterState{any(), any(), keeper, any_ballot(), any_bytes()};
    default:
      return peer::RegisterChosen{any_ballot(), any_bytes()};
  }
}

peer::Body any_body() {
  if (*rc::gen::arbitrary<bool>()) return any_register_body();
  const ShardId shard{*rc::gen::arbitrary<std::uint32_t>()};
  switch (*rc::gen::inRange(0, 15)) {
    case 14:
      return peer::NodeState{any(), any(), any(), NodeHealth{any(), any()},
                             std::vector<peer::CopySize>(*rc::gen::inRange(0U, 3U), {"shard", any()})};
    case 13:
      return peer::CopyQuery{shard, any(), any()};
    case 12:
      return peer::CopyState{shard,      any(),
                             any(),      static_cast<peer::CopyPart>(*rc::gen::inRange(0, 4)),
                             Seq{any()}, {{Epoch{any()}, Seq{any()}, Seq{any()}}}};
    case 11:
      return peer::PieceReceipt{any(), *rc::gen::inRange<std::uint64_t>(0, 1000)};
    case 10: {
      const std::string bytes = any_bytes() + "x";
      const auto offset = *rc::gen::inRange<std::uint64_t>(0, 1000);
      return peer::Piece{any(), offset + bytes.size() + *rc::gen::inRange<std::uint64_t>(0, 1000), offset,
                         bytes};
    }
    case 9:
      return peer::Hello{any(), *rc::gen::arbitrary<bool>()};
    case 7:
      return peer::ChangesRequest{shard, any(), any(), any_position(), any(),
                                  std::vector<std::string>(*rc::gen::inRange(0U, 3U), "prefix")};
    case 8:
      return peer::ChangesReply{shard,          any(),
                                any(),          static_cast<peer::PullOutcome>(*rc::gen::inRange(0, 4)),
                                any_position(), any_bytes(),
                                any()};
    case 0:
      return peer::ReplicaAck{shard, Epoch{any()}, any_position(), any(), any()};
    case 1:
      return peer::PullRequest{shard, any(), any(), any_position(), any()};
    case 2:
      return peer::SnapshotRequest{shard, any(), any(), *rc::gen::arbitrary<std::string>(), any()};
    case 3:
      return peer::SnapshotReply{shard,
                                 any(),
                                 any(),
                                 static_cast<peer::SnapshotOutcome>(*rc::gen::inRange(0, 2)),
                                 Epoch{any()},
                                 any_position(),
                                 *rc::gen::arbitrary<std::string>(),
                                 *rc::gen::arbitrary<std::string>()};
    case 4:
      return peer::Heartbeat{shard, Epoch{any()}, any(), any()};
    case 5:
      return peer::LeaseGrant{shard, Epoch{any()}, any(), any(), any()};
    default:
      return peer::PullReply{shard,
                             any(),
                             any(),
                             static_cast<peer::PullOutcome>(*rc::gen::inRange(0, 4)),
                             Epoch{any()},
                             any_position(),
                             Seq{any()},
                             *rc::gen::arbitrary<std::string>(),
                             {{Epoch{any()}, Seq{any()}, Seq{any()}}}};
  }
}

TEST(PeerMessage, DecodesToWhatWasEncoded) {
  EXPECT_TRUE(rc::check([] {
    const peer::Message message{NodeId{*rc::gen::arbitrary<std::uint32_t>()}, any(), any_body()};
    const auto decoded = peer::decode(peer::encode(message));
    RC_ASSERT(decoded.has_value());
    RC_ASSERT(decoded->from == message.from);
    RC_ASSERT(decoded->topology_id == message.topology_id);
    RC_ASSERT(decoded->body == message.body);
  }));
}

TEST(PeerMessage, HasAVectorAndItsReleasedFeature) {
  std::map<std::size_t, std::uint64_t> features;  // by type
  for (const auto& vector : test::vectors().at("peer")) {
    const peer::Body body = test::peer_message_of(vector.at("peer")).body;
    // A longer form of a type may need a later feature.
    std::uint64_t& least = features.try_emplace(body.index() + 1, UINT64_MAX).first->second;
    least = std::min(least, peer::feature_of(body));
  }
  EXPECT_EQ(features.size(), std::variant_size_v<peer::Body>);
  const std::map<std::size_t, std::uint64_t> released{{18, 0}, {25, 1}, {29, 2}, {31, 3}, {33, 5}, {34, 0}};
  for (const auto& [type, feature] : features) {
    const auto last_of_feature = released.lower_bound(type);
    if (last_of_feature != released.end()) {
      EXPECT_EQ(feature, last_of_feature->second) << type;
    } else {
      EXPECT_TRUE(feature >= 6 && feature <= peer::kNewestFeature) << type;
    }
  }
}

TEST(PeerMessage, IsAcceptedAtALimitAndRefusedAboveIt) {
  for (const std::size_t excess : {0U, 1U}) {
    const std::vector<peer::Body> bodies{
        peer::SnapshotRequest{{}, 0, 0, std::string(kMaxKeyBytes + excess, 'k'), 0},
        peer::RegisterAccept{{}, std::string(kMaxTopologyBytes + excess, 't')},
        peer::TimeReply{{}, 0, 0, kMaxTimeMs + excess},
        peer::CopyState{{}, 0, 0, static_cast<peer::CopyPart>(3 + excess)},
        peer::CopyState{{}, 0, 0, {}, {}, std::vector<EpochRange>(kMaxLogEpochs + excess)},
        peer::Identity{std::vector<std::uint64_t>(kMaxFounders + excess)},
        peer::Identity{{}, 0, std::vector<peer::KeeperIdentity>(kMaxFounders + excess)},
        peer::Identity{{}, 0, {}, 0, std::string(kMaxEndpointBytes + excess, 'a')},
        peer::Piece{0, kMaxMessageBytes, 0, std::string(peer::kMaxPieceBytes + excess, 'p')},
        peer::Piece{0, 10, 9 + excess, "p"}};
    for (std::size_t i = 0; i < bodies.size(); ++i)
      EXPECT_EQ(peer::decode(peer::encode({NodeId{1}, 1, bodies[i]})).has_value(), excess == 0) << i;
  }
}

TEST(PeerMessage, IsRefusedWhenCutShortAnywhere) {
  for (const auto& vector : test::vectors().at("peer")) {
    const auto refuses = [](const std::string& bytes) { return !peer::decode(bytes).has_value(); };
    EXPECT_EQ(test::first_accepted_truncation(test::from_hex(vector.at("hex")), refuses), std::string::npos)
        << vector.at("name");
  }
}

TEST(PeerMessage, IsRefusedWhenAnyOfItsBitsChanged) {
  for (const auto& vector : test::vectors().at("peer")) {
    const std::string bytes = test::from_hex(vector.at("hex"));
    for (std::size_t bit = 0; bit < 8 * bytes.size(); ++bit) {
      std::string damaged = bytes;
      damaged[bit / 8] = static_cast<char>(damaged[bit / 8] ^ (1 << bit % 8));
      EXPECT_FALSE(peer::decode(damaged)) << vector.at("name") << ", bit " << bit;
    }
  }
}

TEST(PeerMessage, SurvivesRandomNonsenseAndMeansSomethingWhenAccepted) {
  for (const auto& vector : test::vectors().at("peer")) {
    const std::string message = test::from_hex(vector.at("hex"));
    test::decode_mutations(message.substr(0, message.size() - 8), 4000, [](std::string bytes) {
      append_little_endian(bytes, std::uint64_t{XXH3_64bits(bytes.data(), bytes.size())});
      const auto decoded = peer::decode(bytes);
      if (!decoded) return;
      const auto again = peer::decode(peer::encode(*decoded));
      ASSERT_TRUE(again);
      EXPECT_EQ(again->body, decoded->body);
    });
  }
}

}  // namespace
}  // namespace dkv
