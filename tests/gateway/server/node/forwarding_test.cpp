#include "gateway/server/coordinator/forwarding.hpp"

#include <gtest/gtest.h>

namespace dkv {
namespace {

using enum Forwarding::Kind;
using enum Forwarding::Next;

rpc::Reply with_result(Errc code) { return {0, std::vector{OperationResult::failed(code, "")}}; }
rpc::Reply with_error(Errc code) { return {0, Error{code, ""}}; }

TEST(Forwarding, ForwardsAKeyOrAStepOnceAndOnlyAfterTheRoutersRefusal) {
  Forwarding late = Forwarding::at_router();
  late.time_out();
  for (const auto& reply :
       {with_result(Errc::moved), with_result(Errc::unavailable), with_error(Errc::unavailable)}) {
    for (const auto kind : {key, queue_step}) {
      EXPECT_EQ(Forwarding::at_router().after(kind, reply, false), forward);
      EXPECT_EQ(Forwarding::at_router().after(kind, reply, true), drop);
      EXPECT_EQ(Forwarding::at_cluster().after(kind, reply, false), finish);
      EXPECT_EQ(late.after(kind, reply, false), finish);
    }
    EXPECT_EQ(Forwarding::at_router().after(key_or_redirect, reply, false), finish);
  }
}

TEST(Forwarding, NeverResendsAWriteInDoubtOrAnAbandonedRequest) {
  for (const auto kind : {key, key_or_redirect, queue_step, batch, waiting_key, unrepeated}) {
    for (const Forwarding place : {Forwarding::at_router(), Forwarding::at_cluster()}) {
      EXPECT_EQ(place.after(kind, with_result(Errc::unknown_outcome), false), finish);
      EXPECT_EQ(place.after(kind, with_error(Errc::unknown_outcome), false), finish);
      EXPECT_EQ(place.after(kind, with_error(Errc::overloaded), true), finish);
    }
  }
}

TEST(Forwarding, RepeatsABatchOnlyIfAllOfItWasRefused) {
  const Forwarding sent = Forwarding::at_cluster();
  EXPECT_EQ(sent.after(batch, with_error(Errc::overloaded), false), repeat);
  EXPECT_EQ(sent.after(batch, with_result(Errc::overloaded), false), finish);
  EXPECT_EQ(sent.after(key, with_result(Errc::overloaded), false), repeat);
  EXPECT_EQ(sent.after(waiting_key, with_error(Errc::overloaded), false), wait_again);
  EXPECT_EQ(sent.after(queue_step, with_error(Errc::overloaded), false), finish);
}

TEST(Forwarding, DoublesItsPausesUpToALimit) {
  Forwarding refused = Forwarding::at_router();
  for (const int expected_ms : {1, 2, 4, 8, 16, 32, 64, 64})
    EXPECT_EQ(refused.next_pause().count(), expected_ms);
}

}  // namespace
}  // namespace dkv
