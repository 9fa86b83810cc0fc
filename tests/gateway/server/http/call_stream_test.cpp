// What tests/system/test_stream.py cannot show: it needs short timeouts, or a backend that holds its calls.
#include <gtest/gtest.h>
#include <thread>

#include "gateway/server/http/protocol/websocket.hpp"
#include "messages/codec/pack.hpp"
#include "messages/stream.hpp"
#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using namespace std::chrono_literals;
using namespace std::string_literals;

class CallStream : public ServerTest {
 protected:
  RawClient open() {
    auto client = connect();
    client.send(request("GET", "/v1/stream", "", kUpgradeHeaders));
    const Response response = client.receive(false);
    EXPECT_EQ(response.status, 101);
    EXPECT_EQ(response.header("sec-websocket-accept"), "s3pPLMBiTxaQ9kYGzzhZRbK+xOo=");  // RFC 6455, 1.3
    return client;
  }

  /// With a mask of zeros.
  static std::string frame_of(const std::string& message) {
    std::string frame;
    http::append_frame_head(frame, http::Opcode::binary, message.size());
    frame[1] = static_cast<char>(frame[1] | '\x80');
    return frame + std::string(4, '\0') + message;
  }

  /// Several keys make it a transaction.
  static std::string put(std::uint64_t id, const std::vector<std::string>& keys,
                         std::uint64_t deadline_ms = 0) {
    rpc::Request request;
    request.request_id = id;
    request.atomic = keys.size() > 1;
    for (const std::string& one : keys) request.operations.push_back({OpCode::put, one, "v"});
    std::string call;
    Packer(call).array(3).uint(deadline_ms).text("");
    return frame_of(call + rpc::encode(request));
  }

  /// The start of a reply that has results, and of one that refuses the call.
  static std::string results_for(char id) { return "\x94\x01\x01"s + id; }
  static std::string error_for(char id, Errc code) {
    return "\x94\x01\x00"s + id + '\x92' + static_cast<char>(code);
  }

  const std::string key = key_of_shard("delhi");
};

TEST_F(CallStream, ClosesWhenItIsIdleButNotWhileACallIsOpen) {
  options.idle_timeout = 300ms;
  const std::string idle_close = std::string("\x88\x0a\x03\xe8") + "answered";
  backend.hold();
  auto busy = open();
  busy.send(put(1, {key}));
  backend.await_held(1);
  EXPECT_EQ(open().receive_all(), idle_close);
  backend.release();
  const std::string received = busy.receive_all();
  EXPECT_TRUE(received.contains(results_for(1)));
  EXPECT_TRUE(received.ends_with(idle_close));
}

TEST_F(CallStream, ACancelADeadlineAndACloseAbandonACallThatHasStarted) {
  backend.hold();
  auto client = open();
  client.send(put(1, {key}) + put(2, {key}) + put(3, {key}, 1000));
  backend.await_held(3);
  const auto await_abandoned = [&](std::ptrdiff_t count) {
    for (int i = 0; i < 4000 && backend.abandoned_calls() < count; ++i) std::this_thread::sleep_for(1ms);
    EXPECT_EQ(backend.abandoned_calls(), count);
  };
  await_abandoned(1);
  client.send(frame_of("\x91\x01"));
  await_abandoned(2);
  client.end_sending();
  await_abandoned(3);
}

TEST_F(CallStream, AClientThatDoesNotReadIsDisconnected) {
  options.transfer_timeout = 50ms;
  auto client = open();
  std::string pings;
  for (int i = 0; i < 1000; ++i) pings += "\x89\xfd" + std::string(4 + 125, '\0');
  int sent = 0;
  while (sent < 1000 && client.send(pings)) ++sent;
  EXPECT_LT(sent, 1000);
}

TEST_F(CallStream, AWriteWithoutAReplyHasAnUnknownOutcome) {
  options.call_timeout = 20ms;
  backend.hold();
  auto client = open();
  client.send(put(1, {key}));
  EXPECT_TRUE(client.line(error_for(1, Errc::unknown_outcome)));
}

TEST_F(CallStream, ATransactionWaitsForItsShareAndCanBeCancelledMeanwhile) {
  limit(MemoryUse::http_running, 1);
  const std::vector keys{key, key_of_shard("mumbai")};
  backend.hold();
  auto client = open();
  client.send(put(1, keys) + put(2, keys) + put(3, keys));
  backend.await_held(1);
  client.send(frame_of("\x91\x02"));
  EXPECT_TRUE(client.line(error_for(2, Errc::repeat)));
  backend.release();
  EXPECT_TRUE(client.line(results_for(3)));
  EXPECT_EQ(backend.operations(), 4U);
}

}  // namespace
}  // namespace dkv::testing
