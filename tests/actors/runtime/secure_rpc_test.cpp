// Who gets through a secured rpc port, and what the router learns about them.
#include <utility>

#include "actors/runtime/zmq/socket/sockets.hpp"
#include "tests/actors/runtime/secure_kit.hpp"

namespace dkv::test {
namespace {

class SecureRpc : public testing::Test {
 protected:
  explicit SecureRpc(SecurityMode mode = SecurityMode::require) : node_(mode) {
    node_.access->set_users({alice_, user_named("root", UserRole::admin)}, true);
    Script router;
    router.on_message = [this](Envelope envelope, TimePoint, Effects& out) {
      if (auto* asked = std::get_if<ClientRequest>(&envelope.message)) route(*asked, out);
    };
    node_.test.spawn(kMainThread, kRouter, std::move(router));
    node_.test.start();
  }

  /// The reply to a get of "a/held" leaves just before the next one.
  void route(ClientRequest& asked, Effects& out) {
    const rpc::Request& request = asked.call->request;
    routed_.add(request);
    ClientReply reply = reply_to(asked, echo(request));
    if (request.type == rpc::Type::status) {
      NodeStatus status;
      status.node = "a";
      status.security = open_node_status();
      reply.call->reply.body = status;
    }
    if (held_) out.send(kClient, *std::exchange(held_, std::nullopt));
    if (!request.operations.empty() && request.operations[0].key == "a/held") {
      held_ = std::move(reply);
    } else {
      out.send(kClient, std::move(reply));
    }
  }

  RawSocket connect(const std::string& user) {
    return node_.connect(zmq::socket_type::dealer, node_.test.node().rpc, user);
  }
  static rpc::Reply ask(RawSocket& client, const rpc::Request& request) {
    client.send({rpc::encode(request)});
    return *client.receive_reply();
  }
  static std::optional<Errc> error_of(const rpc::Reply& reply) {
    const auto* error = std::get_if<Error>(&reply.body);
    return error == nullptr ? std::nullopt : std::optional(error->code);
  }
  static rpc::Request failover() {
    rpc::Request request;
    request.type = rpc::Type::control;
    rpc::Control control;
    control.shard = "north";
    request.control = std::make_shared<const rpc::Control>(control);
    return request;
  }
  /// The ZAP status with which the handshake of `user` ends, as the client sees it.
  std::uint32_t refusal_of(const std::string& user) {
    zmq::context_t context;
    zmq::socket_t client(context, zmq::socket_type::dealer);
    client.set(zmq::sockopt::linger, 0);
    login(node_.key, key_of_token(user))(client);
    zmq::socket_t events(context, zmq::socket_type::pair);
    runtime::start_monitor(client, ZMQ_EVENT_HANDSHAKE_FAILED_AUTH, events);
    client.connect("tcp://" + node_.test.node().rpc);
    zmq::message_t event;
    const bool is_refused = eventually([&] { return runtime::receive_part(events, event); });
    zmq_socket_monitor(client.handle(), nullptr, 0);
    return is_refused ? runtime::monitor_event_of(event)->value : 0;
  }

  const User alice_ = user_named("alice", UserRole::user, {{"a/", Access::write}});
  Seen<rpc::Request> routed_;
  std::optional<ClientReply> held_;
  SecureWorld node_;
};

TEST_F(SecureRpc, ARequestCarriesItsCallerAndAScopedClientId) {
  RawSocket alice = connect("alice");
  RawSocket other_node(zmq::socket_type::dealer, node_.test.node().rpc, 10, login(node_.key, node_.key));
  rpc::Request request = put_request(1, "a/1", std::string(20'000, 'v'));
  request.client_id = 77;
  request.operations[0].number = 1;
  alice.send({rpc::encode(request)});
  const rpc::Request from_alice = routed_.wait_for(1).at(0);
  ASSERT_TRUE(from_alice.caller);
  EXPECT_EQ(*from_alice.caller, alice_);
  EXPECT_EQ(from_alice.client_id, scoped_client_id(from_alice.caller, 77));
  EXPECT_EQ(from_alice.operations.at(0).value, std::string(20'000, 'v'));
  other_node.send({rpc::encode(request)});
  const rpc::Request from_node = routed_.wait_for(2).at(1);
  EXPECT_TRUE(is_node(from_node.caller));
  EXPECT_EQ(from_node.client_id, 77U);
}

TEST_F(SecureRpc, OnlyANodeMayNameTheOwnerOfALease) {
  RawSocket alice = connect("alice");
  RawSocket other_node(zmq::socket_type::dealer, node_.test.node().rpc, 10, login(node_.key, node_.key));
  rpc::Request request = put_request(1, "a/1", "v");
  request.operations[0].attach({SlotId{1}, {Epoch{1}, Seq{1}}, kMinLeaseMs});
  request.operations[0].set_lease_owner(77);
  alice.send({rpc::encode(request)});
  const rpc::Request from_alice = routed_.wait_for(1).at(0);
  EXPECT_EQ(from_alice.operations.at(0).lease_owner(), scoped_client_id(from_alice.caller, 1));
  other_node.send({rpc::encode(request)});
  EXPECT_EQ(routed_.wait_for(2).at(1).operations.at(0).lease_owner(), 77U);
}

TEST_F(SecureRpc, StrangersReachNothing) {
  const std::string& endpoint = node_.test.node().rpc;
  EXPECT_EQ(refusal_of("mallory"), 400U);
  EXPECT_TRUE(node_.audits("on the rpc port: the token or key is wrong"));
  EXPECT_TRUE(node_.audits("refused 127."));
  RawSocket misled(zmq::socket_type::dealer, endpoint, 10, login(new_key(), key_of_token("alice")));
  EXPECT_TRUE(node_.logs("rpc port: the caller expects another node key"));
  for (const std::string& bytes : garbage()) throw_at(endpoint, bytes);
  EXPECT_TRUE(node_.logs("rpc port: the caller has no credentials"));
  // ZMTP 1.0 has no handshake: an empty routing id, then a message.
  const std::string request = rpc::encode(get_request(1, "a/1"));
  throw_at(endpoint, std::string("\x01\0", 2) + static_cast<char>(request.size() + 1) + '\0' + request);

  RawSocket alice = connect("alice");
  EXPECT_EQ(error_of(ask(alice, get_request(2, "a/1"))), std::nullopt);
  EXPECT_EQ(routed_.now().size(), 1U);
}

TEST_F(SecureRpc, ARevocationReachesTheNextRequest) {
  RawSocket alice = connect("alice");
  ask(alice, get_request(1, "a/1"));
  node_.access->set_users({user_named("alice", UserRole::user)}, true);
  ask(alice, get_request(2, "a/1"));
  EXPECT_TRUE(routed_.now().at(1).caller->grants.empty());
  EXPECT_TRUE(node_.audits("user alice has no read grant"));

  node_.access->set_users({user_named("root", UserRole::admin)}, true);
  const rpc::Reply refused = ask(alice, get_request(3, "a/1"));
  EXPECT_EQ(refused.request_id, 3U);
  EXPECT_EQ(error_of(refused), Errc::unauthenticated);
  EXPECT_EQ(routed_.now().size(), 2U);
}

TEST_F(SecureRpc, RefusalsAreTemporaryUntilTheUsersAreCurrent) {
  node_.access->set_users({alice_}, false);
  RawSocket alice = connect("alice");
  EXPECT_EQ(error_of(ask(alice, get_request(1, "a/1"))), std::nullopt);
  EXPECT_EQ(error_of(ask(alice, get_request(2, "b/1"))), Errc::unavailable);
  // After a final refusal, libzmq would not reconnect.
  RawSocket bob = connect("bob");
  EXPECT_TRUE(node_.audits("has not reached the cluster's keepers"));
  node_.access->set_users({user_named("bob", UserRole::admin)}, true);
  EXPECT_EQ(error_of(ask(bob, get_request(3, "b/1"))), std::nullopt);
}

TEST_F(SecureRpc, CommandsAreLoggedEvenIfDenied) {
  RawSocket alice = connect("alice");
  alice.send({rpc::encode(failover())});
  EXPECT_TRUE(
      node_.audits("user alice does not have the role admin, which this request needs: failover \"north\""));
}

TEST_F(SecureRpc, AReplyDoesNotReachTheNextHolderOfARoutingId) {
  const auto connect_as_worker = [&](const std::string& user) {
    return RawSocket(zmq::socket_type::dealer, node_.test.node().rpc, 10, [&](zmq::socket_t& socket) {
      login(node_.key, key_of_token(user))(socket);
      socket.set(zmq::sockopt::routing_id, "worker");
    });
  };
  {
    RawSocket root = connect_as_worker("root");
    root.send({rpc::encode(get_request(1, "a/held"))});
    routed_.wait_for(1);
  }
  // libzmq ignores a connection whose routing id is still in use.
  std::vector<std::string> reply;
  ASSERT_TRUE(eventually([&] {
    RawSocket alice = connect_as_worker("alice");
    alice.socket().set(zmq::sockopt::rcvtimeo, 1'000);
    alice.send({rpc::encode(get_request(2, "a/1"))});
    reply = alice.receive();
    return !reply.empty();
  }));
  EXPECT_EQ(rpc::decode_reply(reply.at(0), {OpCode::get})->request_id, 2U);
}

class AllowingRpc : public SecureRpc {
 protected:
  AllowingRpc() : SecureRpc(SecurityMode::allow) {}
};

TEST_F(AllowingRpc, IsOpenButLogsCommandsAndReportsItsMode) {
  RawSocket client(zmq::socket_type::dealer, node_.test.node().rpc);
  rpc::Request status;
  status.type = rpc::Type::status;
  status.whole = true;
  SecurityStatus expected = node_.access->status();
  expected.trust.reset();  // only on request
  EXPECT_EQ(std::get<NodeStatus>(ask(client, status).body).security, expected);
  EXPECT_FALSE(routed_.now().at(0).caller);
  client.send({rpc::encode(failover())});
  EXPECT_TRUE(node_.audits("an unauthenticated caller at 127."));
}

}  // namespace
}  // namespace dkv::test
