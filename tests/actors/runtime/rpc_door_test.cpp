// The rpc door, as clients on the network see it.
#include "actors/runtime/zmq/rpc/rpc_door.hpp"

#include <atomic>
#include <future>
#include <gtest/gtest.h>
#include <memory>
#include <optional>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/zmq/socket/sockets.hpp"
#include "messages/limits.hpp"
#include "tests/actors/runtime/world_kit.hpp"

namespace dkv::test {
namespace {

Errc error_of(const Result<rpc::Reply>& reply) {
  if (!reply) return Errc::internal;
  const auto* error = std::get_if<Error>(&reply->body);
  return error == nullptr ? Errc::ok : error->code;
}

class RpcDoor : public ::testing::Test {
 protected:
  void start(Script router = echo_router()) {
    test_.spawn(kMainThread, kRouter, std::move(router));
    test_.start();
  }
  RawSocket dealer() { return RawSocket(zmq::socket_type::dealer, test_.node().rpc); }
  /// With what has been set.
  void reconnect(RawSocket& client) {
    const std::string address = "tcp://" + test_.node().rpc;
    client.socket().disconnect(address);
    client.socket().connect(address);
  }
  void expect_it_still_serves() {
    RawSocket client = dealer();
    ASSERT_TRUE(client.send({rpc::encode(get_request(77, "still"))}));
    const auto reply = client.receive_reply();
    ASSERT_TRUE(reply) << reply.error().message;
    EXPECT_EQ(reply->request_id, 77U);
  }

  TestWorld test_{make_topology()};
};

/// A DEALER on a plain TCP socket, for tests that decide when each byte is sent or read.
class BareClient {
 public:
  explicit BareClient(const std::string& endpoint) : socket_(connect_and_send(endpoint, greeting())) {
    const timeval patience{kPatience.count(), 0};
    ::setsockopt(socket_.get(), SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
  }
  BareClient(const std::string& endpoint, const std::string& bytes) : BareClient(endpoint) {
    finish_handshake();
    send(bytes);
  }
  static std::string greeting() { return subscriber_hello().substr(0, 64); }
  static std::string message(const std::string& body) {
    std::string head(9, kLongFrame);
    for (std::size_t i = 8, size = body.size(); i > 0; --i, size >>= 8) head[i] = static_cast<char>(size);
    return head + body;
  }
  void finish_handshake() {
    send(std::string("\4\34\5READY\13Socket-Type\0\0\0\6DEALER", 30));
    read(greeting().size());
    EXPECT_TRUE(read_frame().starts_with("\5READY"));
  }
  void send(const std::string& bytes) {
    EXPECT_EQ(::send(socket_.get(), bytes.data(), bytes.size(), MSG_NOSIGNAL),
              static_cast<ssize_t>(bytes.size()));
  }
  /// The next message as a reply to a get; an error if the connection ends before.
  Result<rpc::Reply> receive_reply() { return rpc::decode_reply(read_frame(), {OpCode::get}); }

 private:
  static constexpr char kLongFrame = 2;

  std::string read_frame() {
    const bool is_long = read(1).starts_with(kLongFrame);
    std::size_t size = 0;
    for (const char byte : read(is_long ? 8 : 1)) size = size << 8 | static_cast<unsigned char>(byte);
    return read(size);
  }
  /// Less if the connection ends.
  std::string read(std::size_t size) {
    std::string bytes(size, '\0');
    const auto count = size == 0 ? 0 : ::recv(socket_.get(), bytes.data(), size, MSG_WAITALL);
    bytes.resize(count < 0 ? 0 : static_cast<std::size_t>(count));
    return bytes;
  }

  Descriptor socket_;
};

TEST_F(RpcDoor, AnswersPipelinedRequestsEachWithItsId) {
  start();
  RawSocket client = dealer();
  constexpr std::uint64_t kCount = 1'000;
  for (std::uint64_t i = 1; i <= kCount; ++i) {
    ASSERT_TRUE(client.send({rpc::encode(get_request(i, "key" + std::to_string(i)))}));
  }
  for (std::uint64_t i = 1; i <= kCount; ++i) {
    const auto reply = client.receive_reply();
    ASSERT_TRUE(reply) << reply.error().message;
    EXPECT_EQ(reply->request_id, i);
    EXPECT_EQ(std::get<1>(reply->body).front().value, "key" + std::to_string(i));
  }
}

TEST_F(RpcDoor, TakesTheLargestRequestAndReturnsTheLargestReply) {
  Script router;
  router.on_message = [](Envelope envelope, TimePoint, Effects& out) {
    auto* asked = std::get_if<ClientRequest>(&envelope.message);
    if (asked == nullptr) return;
    OperationResult result;
    result.value = std::string(asked->call->request.operations.front().value);
    out.send(kClient, reply_to(*asked, rpc::Reply{asked->call->request.request_id, std::vector{result}}));
  };
  start(std::move(router));
  RawSocket client = dealer();
  const std::string value(kMaxValueBytes, 'v');
  ASSERT_TRUE(client.send({rpc::encode(put_request(1, "k", value))}));
  const auto reply = client.receive_reply();
  ASSERT_TRUE(reply) << reply.error().message;
  EXPECT_TRUE(std::get<1>(reply->body).front().value == value);
}

TEST_F(RpcDoor, RefusesWhatIsNoRequestAndGoesOn) {
  start();
  RawSocket client = dealer();
  std::string other_version = rpc::encode(get_request(5, "k"));
  ASSERT_EQ(other_version[1], '\x01');  // the version follows the envelope's array head
  other_version[1] = '\x07';
  const std::string good = rpc::encode(get_request(5, "k"));
  const std::vector<std::pair<std::string, Errc>> cases = {
      {"garbage", Errc::bad_request},
      {std::string(1'000, '\xff'), Errc::bad_request},
      {std::string("\xdd\xff\xff\xff\xff", 5), Errc::bad_request},  // an array of 2^32 - 1
      {good + "x", Errc::bad_request},
      {good.substr(0, good.size() - 1), Errc::bad_request},
      {"", Errc::bad_request},
      {other_version, Errc::wrong_version},
  };
  for (const auto& [bytes, code] : cases) {
    ASSERT_TRUE(client.send({bytes}));
    EXPECT_EQ(error_of(client.receive_reply()), code) << bytes.substr(0, 20);
  }
  EXPECT_EQ(test_.world.counters().requests_refused, cases.size());
  expect_it_still_serves();
}

TEST_F(RpcDoor, EchoesTheLargestEnvelopeWithRepliesAndErrors) {
  start();
  RawSocket client = dealer();
  std::vector<std::string> envelope;
  for (char letter = 'a'; letter < 'i'; ++letter) envelope.emplace_back(255, letter);
  for (const bool is_valid : {true, false}) {
    auto parts = envelope;
    parts.push_back(is_valid ? rpc::encode(get_request(5, "k")) : "garbage");
    ASSERT_TRUE(client.send(parts));
    parts = client.receive();
    ASSERT_FALSE(parts.empty());
    EXPECT_EQ(error_of(rpc::decode_reply(parts.back(), {OpCode::get})),
              is_valid ? Errc::ok : Errc::bad_request);
    parts.pop_back();
    EXPECT_EQ(parts, envelope);
  }
}

TEST_F(RpcDoor, ServesReqAndDealerSocketsDirectlyAndThroughAProxy) {
  start();
  const std::string proxy_endpoint = test_.node().http;  // a free port
  zmq::context_t context;
  zmq::socket_t front(context, zmq::socket_type::router);
  zmq::socket_t back(context, zmq::socket_type::dealer);
  back.set(zmq::sockopt::linger, 0);
  front.bind("tcp://" + proxy_endpoint);
  back.connect("tcp://" + test_.node().rpc);
  const auto proxy =
      std::async(std::launch::async, [&] { zmq_proxy(front.handle(), back.handle(), nullptr); });
  for (const std::string& endpoint : {test_.node().rpc, proxy_endpoint}) {
    for (const auto type : {zmq::socket_type::req, zmq::socket_type::dealer}) {
      RawSocket client(type, endpoint);
      EXPECT_TRUE(client.send({rpc::encode(get_request(1, "k"))}));
      EXPECT_EQ(error_of(client.receive_reply()), Errc::ok);
    }
  }
  context.shutdown();
}

TEST_F(RpcDoor, RefusesAnOversizedEnvelopeOnce) {
  start();
  RawSocket client = dealer();
  const std::string good = rpc::encode(get_request(5, "k"));
  ASSERT_TRUE(client.send({std::string(256, 'e'), good}));
  EXPECT_EQ(error_of(client.receive_reply()), Errc::bad_request);
  for (const std::size_t parts : {10U, 5'000U}) {  // one too many; more than a burst
    ASSERT_TRUE(client.send(std::vector<std::string>(parts, good)));
    EXPECT_EQ(error_of(client.receive_reply()), Errc::bad_request);
  }
  ASSERT_TRUE(client.send({good}));
  EXPECT_EQ(error_of(client.receive_reply()), Errc::ok);  // and not another refusal
}

TEST_F(RpcDoor, ClosesTheConnectionOfAMessageOverTheLimitAndServesOthers) {
  start();
  RawSocket client = dealer();
  ASSERT_TRUE(client.send({std::string(kMaxRequestBytes + (1 << 20), 'x')}));
  expect_it_still_serves();
  EXPECT_EQ(test_.world.counters().requests_refused, 0U);
}

TEST_F(RpcDoor, SurvivesGarbageOnItsPort) {
  start();
  for (const std::string& bytes : garbage()) throw_at(test_.node().rpc, bytes);
  expect_it_still_serves();
}

/// Keeps the requests until another client says "go".
Script waiting_router(std::shared_ptr<std::atomic<int>> arrived) {
  Script router;
  router.on_message = [arrived = std::move(arrived), kept = std::make_shared<std::vector<ClientRequest>>()](
                          Envelope envelope, TimePoint, Effects& out) {
    auto* asked = std::get_if<ClientRequest>(&envelope.message);
    if (asked == nullptr) return;
    const bool go = asked->call->request.operations.front().key == "go";
    kept->push_back(std::move(*asked));
    ++*arrived;
    if (!go) return;
    for (ClientRequest& one : *kept) out.send(kClient, reply_to(one, echo(one.call->request)));
    kept->clear();
  };
  return router;
}

TEST_F(RpcDoor, DropsTheRepliesOfAClientThatVanished) {
  auto arrived = std::make_shared<std::atomic<int>>(0);
  start(waiting_router(arrived));
  {
    RawSocket client = dealer();
    for (std::uint64_t i = 0; i < 10; ++i) ASSERT_TRUE(client.send({rpc::encode(get_request(i, "k"))}));
    ASSERT_TRUE(eventually([&] { return *arrived == 10; }));
  }
  RawSocket other = dealer();
  // The node learns of the closed connection in its own time: ask until it has.
  EXPECT_TRUE(eventually([&] {
    EXPECT_TRUE(other.send({rpc::encode(get_request(1, "go"))}));
    EXPECT_EQ(error_of(other.receive_reply()), Errc::ok);
    if (test_.world.counters().replies_dropped > 0) return true;
    RawSocket again = dealer();
    const int before = *arrived;
    EXPECT_TRUE(again.send({rpc::encode(get_request(1, "k"))}));
    EXPECT_TRUE(eventually([&] { return *arrived > before; }));
    return false;
  }));
}

/// Answers "large" with 256 kB, all else with nothing, and counts.
Script router_of_large_replies(std::shared_ptr<std::atomic<std::size_t>> handled) {
  Script router;
  router.on_message = [handled](Envelope envelope, TimePoint, Effects& out) {
    auto* asked = std::get_if<ClientRequest>(&envelope.message);
    if (asked == nullptr) return;
    // Not copied: under ThreadSanitizer that is what these tests would spend their time with.
    std::vector<OperationResult> results(1);
    if (asked->call->request.operations.front().key == "large") results.front().value.assign(256'000, 'x');
    out.send(kClient, reply_to(*asked, rpc::Reply{asked->call->request.request_id, std::move(results)}));
    ++*handled;
  };
  return router;
}

TEST_F(RpcDoor, LetsNoClientThatDoesNotReadHoldUpAnotherOrTakeAllMemory) {
  // Each request is answered with 256 kB: in all more than the node holds for one client.
  constexpr std::size_t kCount = 400;
  auto handled = std::make_shared<std::atomic<std::size_t>>(0);
  start(router_of_large_replies(handled));
  RawSocket lazy(zmq::socket_type::dealer, test_.node().rpc, 1);
  const std::string large = rpc::encode(get_request(1, "large"));
  for (std::size_t i = 0; i < kCount; ++i) ASSERT_TRUE(lazy.send({large}));
  ASSERT_TRUE(eventually([&] { return *handled == kCount; }));
  expect_it_still_serves();
  RawSocket other = dealer();
  ASSERT_TRUE(other.send({large}));
  EXPECT_EQ(error_of(other.receive_reply()), Errc::ok);
  // Every request was answered, the last ones without their value.
  std::size_t values = 0;
  std::size_t refusals = 0;
  for (std::size_t i = 0; i < kCount; ++i) {
    const Errc code = error_of(lazy.receive_reply());
    values += code == Errc::ok ? 1U : 0U;
    refusals += code == Errc::unknown_outcome ? 1U : 0U;
  }
  EXPECT_EQ(values + refusals, kCount);
  EXPECT_GT(values, 0U);
  EXPECT_GT(refusals, 0U);
  // It has read everything: it is served like any other.
  ASSERT_TRUE(lazy.send({large}));
  EXPECT_EQ(error_of(lazy.receive_reply()), Errc::ok);
}

TEST_F(RpcDoor, LeavesRoomForThoseWhoReadWhenManyDoNot) {
  constexpr std::size_t kClients = 6;
  constexpr std::size_t kEach = 320;
  auto handled = std::make_shared<std::atomic<std::size_t>>(0);
  start(router_of_large_replies(handled));
  const std::string large = rpc::encode(get_request(1, "large"));
  std::vector<std::unique_ptr<RawSocket>> lazy;
  for (std::size_t i = 0; i < kClients; ++i) {
    lazy.push_back(std::make_unique<RawSocket>(zmq::socket_type::dealer, test_.node().rpc, 1));
    for (std::size_t j = 0; j < kEach; ++j) ASSERT_TRUE(lazy.back()->send({large}));
  }
  ASSERT_TRUE(eventually([&] { return *handled == kClients * kEach; }));
  RawSocket reader = dealer();
  for (int i = 0; i < 10; ++i) {
    ASSERT_TRUE(reader.send({large}));
    EXPECT_EQ(error_of(reader.receive_reply()), Errc::ok);
  }
}

TEST_F(RpcDoor, EndsConnectionsThatTakeNothingForHalfAMinute) {
  // That the system does it is its own business; a test that waits for it would last as long.
  start();
  RawSocket client = dealer();
  ASSERT_TRUE(client.send({rpc::encode(get_request(1, "k"))}));
  ASSERT_EQ(error_of(client.receive_reply()), Errc::ok);
  EXPECT_EQ(unread_limits_ms(test_.node().rpc), std::vector<int>{30'000});
}

TEST_F(RpcDoor, EndsConnectionsThatDoNotGreetAndKeepsThoseThatRest) {
  auto arrived = std::make_shared<std::atomic<int>>(0);
  start(waiting_router(arrived));
  const std::string request = rpc::encode(get_request(1, "k"));
  BareClient silent(test_.node().rpc, BareClient::message(request));
  RawSocket client = dealer();
  client.socket().set(zmq::sockopt::heartbeat_ivl, 100);
  client.socket().set(zmq::sockopt::heartbeat_timeout, 2'500);
  reconnect(client);
  ASSERT_TRUE(client.send({request}));
  ASSERT_TRUE(eventually([&] { return *arrived == 2; }));
  EXPECT_TRUE(is_closed_on(test_.node().rpc, ""));
  // Had the others been closed too, there would be nobody to send these replies to.
  RawSocket other = dealer();
  ASSERT_TRUE(other.send({rpc::encode(get_request(1, "go"))}));
  EXPECT_EQ(error_of(other.receive_reply()), Errc::ok);
  EXPECT_EQ(test_.world.counters().replies_dropped, 0U);
  EXPECT_EQ(error_of(client.receive_reply()), Errc::ok);
  EXPECT_EQ(error_of(silent.receive_reply()), Errc::ok);
}

TEST_F(RpcDoor, RunsNoWriteBeforeTheHandshakeHasFinished) {
  auto handled = std::make_shared<std::atomic<std::size_t>>(0);
  start(router_of_large_replies(handled));
  const std::string put = BareClient::message(rpc::encode(put_request(1, "k", "v")));
  EXPECT_TRUE(is_closed_on(test_.node().rpc, BareClient::greeting() + put));
  expect_it_still_serves();
  EXPECT_EQ(*handled, 1U);
}

TEST_F(RpcDoor, ServesAClientThatChoseItsRoutingId) {
  start();
  RawSocket client = dealer();
  client.socket().set(zmq::sockopt::routing_id, std::string(255, 'r'));
  reconnect(client);
  ASSERT_TRUE(client.send({rpc::encode(get_request(1, "k"))}));
  EXPECT_EQ(error_of(client.receive_reply()), Errc::ok);
}

TEST_F(RpcDoor, WaitsForTheRestOfARequestWhileItServesOthers) {
  start();
  const std::string request =
      BareClient::message(rpc::encode(put_request(1, "k", std::string(100'000, 'v'))));
  BareClient slow(test_.node().rpc, request.substr(0, 5));
  for (const std::size_t from : {std::size_t{5}, std::size_t{50'000}}) {
    expect_it_still_serves();
    slow.send(request.substr(from, from == 5 ? 50'000 - from : std::string::npos));
  }
  EXPECT_EQ(error_of(slow.receive_reply()), Errc::ok);
}

TEST_F(RpcDoor, ServesManyWhoComeAtOnce) {
  start();
  std::vector<std::unique_ptr<BareClient>> clients;
  for (std::uint64_t id = 0; id < 300; ++id) {
    clients.push_back(std::make_unique<BareClient>(test_.node().rpc,
                                                   BareClient::message(rpc::encode(get_request(id, "k")))));
  }
  for (std::uint64_t id = 0; id < clients.size(); ++id) {
    const auto reply = clients[id]->receive_reply();
    ASSERT_TRUE(reply) << reply.error().message;
    EXPECT_EQ(reply->request_id, id);
  }
}

/// Lets this process open no more files.
class NoDescriptorLeft {
 public:
  NoDescriptorLeft() {
    ::getrlimit(RLIMIT_NOFILE, &before_);
    const Descriptor next(::dup(0));  // the lowest that is free
    const rlimit none{static_cast<rlim_t>(next.get()), before_.rlim_max};
    ::setrlimit(RLIMIT_NOFILE, &none);
  }
  ~NoDescriptorLeft() { ::setrlimit(RLIMIT_NOFILE, &before_); }

 private:
  rlimit before_{};
};

TEST_F(RpcDoor, ServesWhoIsConnectedWithoutDescriptorsAndOthersOnceThereAreSome) {
  start();
  const std::string request = rpc::encode(get_request(1, "k"));
  RawSocket client = dealer();
  ASSERT_TRUE(client.send({request}));
  ASSERT_EQ(error_of(client.receive_reply()), Errc::ok);
  std::optional<BareClient> next;
  {
    Descriptor last(::dup(0));
    const NoDescriptorLeft none;
    last.close();  // the client's end takes it
    next.emplace(test_.node().rpc);
    for (int i = 0; i < 3; ++i) {
      ASSERT_TRUE(client.send({request}));
      ASSERT_EQ(error_of(client.receive_reply()), Errc::ok);
    }
  }
  next->finish_handshake();
  next->send(BareClient::message(request));
  EXPECT_EQ(error_of(next->receive_reply()), Errc::ok);
}

TEST_F(RpcDoor, SaysSoWhenARequestIsALittleTooLarge) {
  start();
  RawSocket client = dealer();
  ASSERT_TRUE(client.send({rpc::encode(put_request(1, "k", std::string(kMaxRequestBytes, 'v')))}));
  EXPECT_EQ(error_of(client.receive_reply()), Errc::too_large);
}

/// The port and its only door, without a thread.
struct PortAndDoor : runtime::RpcDoor {
  PortAndDoor(runtime::Shared& shared, std::unique_ptr<runtime::RpcPort> given)
      : runtime::RpcDoor(shared, 0, *given), port(std::move(given)) {
    port->attach(*this, inbox);
  }
  Result<void> bind() const { return port->bind(); }
  void drain(std::vector<Envelope>& arrived, TimePoint now = {}) {
    port->drain();
    runtime::RpcDoor::drain(arrived, now);
  }

  std::unique_ptr<runtime::RpcPort> port;
  runtime::Inbox inbox;
};

/// Whether a reply of so many bytes arrives when the door goes before the client, which asks on, has it.
bool arrives_at_the_end(std::size_t bytes, std::launch reads) {
  const TopologyPtr topology = make_topology();
  runtime::Shared shared{{kSelf, topology, {}}, {}};
  auto context = runtime::make_context();
  auto door = std::make_unique<PortAndDoor>(shared, std::make_unique<runtime::RpcPort>(context, shared));
  EXPECT_TRUE(door->bind());
  const std::string request = BareClient::message(rpc::encode(get_request(1, "k")));
  BareClient client(topology->nodes.front().rpc, request);
  std::vector<Envelope> arrived;
  EXPECT_TRUE(eventually([&] {
    door->drain(arrived);
    return !arrived.empty();
  }));
  door->refuse_requests();
  client.send(request);
  auto refusal = std::async(std::launch::async, [&] { return client.receive_reply(); });
  while (refusal.wait_for(1ms) != std::future_status::ready) {
    door->drain(arrived);
    door->flush();
  }
  EXPECT_EQ(error_of(refusal.get()), Errc::unavailable);
  EXPECT_EQ(arrived.size(), 1U);
  auto reply = std::async(reads, [&] { return client.receive_reply(); });
  std::vector<OperationResult> results(1);
  results.front().value.assign(bytes, 'x');
  door->reply(*reply_to(std::get<ClientRequest>(arrived.front().message), rpc::Reply{1, std::move(results)}).call);
  door->flush();
  door.reset();
  context.close();
  return error_of(reply.get()) == Errc::ok;
}

TEST(RpcDoorAlone, SendsWhatIsOnItsWayWhenItGoes) {
  // The system has it all, and more than a client that does not read yet can have got.
  EXPECT_TRUE(arrives_at_the_end(300'000, std::launch::deferred));
  // More than the system takes at once. On a busy machine the client may need longer than it is given.
  bool arrives = false;
  for (int i = 0; i < 10 && !arrives; ++i) arrives = arrives_at_the_end(4'000'000, std::launch::async);
  EXPECT_TRUE(arrives);
}

TEST(RpcDoorAlone, LimitsASendersUnansweredWritesBesideAnotherSender) {
  constexpr std::size_t kBatch = 512;
  constexpr std::size_t kInAWindow = runtime::RpcDoor::kWriteWindow / kBatch;
  const TopologyPtr topology = make_topology();
  runtime::Shared shared{{kSelf, topology, {}}, {}};
  auto context = runtime::make_context();
  PortAndDoor door(shared, std::make_unique<runtime::RpcPort>(context, shared));
  ASSERT_TRUE(door.bind());
  rpc::Request batch = put_request(1, "k", "");
  batch.operations.resize(kBatch, batch.operations.front());
  RawSocket client(zmq::socket_type::dealer, topology->nodes.front().rpc);
  for (std::size_t i = 0; i < 5 * kInAWindow; ++i) ASSERT_TRUE(client.send({rpc::encode(batch)}));
  std::vector<Envelope> arrived;
  TimePoint now{1h};
  const auto taken = [&] {
    EXPECT_TRUE(eventually([&] {
      door.drain(arrived, now);
      return arrived.size() == 5 * kInAWindow || (door.has_requests() && !door.can_drain());
    }));
    return arrived.size();
  };
  shared.senders.note(1, now.time_since_epoch());
  shared.senders.note(2, now.time_since_epoch());
  EXPECT_EQ(taken(), kInAWindow);
  door.reply(*std::get<ClientRequest>(arrived.front().message).call);
  EXPECT_EQ(taken(), kInAWindow + 1);
  now += SenderWindows<TimePoint>::kWindow;  // its shard may be down
  EXPECT_EQ(taken(), 2 * kInAWindow + 1);
  now += ActiveSenders::kActiveTime;
  EXPECT_EQ(taken(), 5 * kInAWindow);
}

TEST(RpcDoorAlone, TakesWhatAClientHadSentBeforeItLeftWithoutItsReplies) {
  const TopologyPtr topology = make_topology();
  runtime::Shared shared{{kSelf, topology, {}}, {}};
  auto context = runtime::make_context();
  PortAndDoor door(shared, std::make_unique<runtime::RpcPort>(context, shared));
  ASSERT_TRUE(door.bind());
  const std::string request = BareClient::message(rpc::encode(get_request(1, "k")));
  std::vector<Envelope> arrived;
  const auto takes = [&](std::size_t count) {
    return eventually([&] {
      door.drain(arrived);
      return arrived.size() >= count;
    });
  };
  {
    BareClient client(topology->nodes.front().rpc, request);
    ASSERT_TRUE(takes(1));
    client.send(request);
  }
  for (int i = 0; i < 2; ++i) {
    Call call(std::get<ClientRequest>(arrived.front().message).call->origin, {});
    door.reply(call);
    door.flush();
  }
  EXPECT_TRUE(takes(2));
}

}  // namespace
}  // namespace dkv::test
