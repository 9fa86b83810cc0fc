// TLS on the HTTP port.
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/ssl.h>

#include "tests/gateway/server/http/secure_fixture.hpp"

namespace dkv::testing {
namespace {

class Tls : public SecureServerTest {
 protected:
  static int status_on(RawClient& client) {
    client.send(request("GET", "/", "", bearer("admin")));
    return client.receive().status;
  }

  const std::string path = "/v1/kv/" + key_of_shard("delhi");
};

TEST_F(Tls, NeedsVersion12OrNewer) {
  for (const int version : {TLS1_1_VERSION, TLS1_2_VERSION, TLS1_3_VERSION}) {
    auto client = connect();
    ASSERT_EQ(client.start_tls(version), version != TLS1_1_VERSION);
    if (version == TLS1_1_VERSION) continue;
    EXPECT_EQ(status_on(client), 200);
  }
}

TEST_F(Tls, PlainHttpIsToldToUseHttps) {
  for (const char* target : {"/healthz", "/v1/kv/a"}) {
    const auto refused = ask("GET", target, "", bearer("admin"));
    EXPECT_EQ(refused.status, 400);
    EXPECT_NE(refused.body.find("use https://"), std::string::npos);
  }
  EXPECT_EQ(backend.operations(), 0U);
}

TEST_F(Tls, LargeValuesPassInBothDirectionsWhileTheClientIsSlow) {
  std::string value(std::size_t{6} << 20, 'v');
  for (std::size_t i = 0; i < value.size(); i += 1021) value[i] = static_cast<char>(i);
  auto client = connect_tls(4096);
  client.send(request("PUT", path, value, bearer("admin")) + request("GET", path, "", bearer("admin")));
  EXPECT_EQ(client.receive().status, 201);
  EXPECT_TRUE(client.receive().body == value);
}

// The socket reports nothing about records that OpenSSL has read ahead.
TEST_F(Tls, PipelinedRecordsAreServedAcrossThreads) {
  const std::vector<std::string> targets = {"/v1/kv", path, "/v1/status", "/healthz"};
  auto client = connect_tls();
  for (std::size_t i = 0; i < 100; ++i) client.send(request("GET", targets[i % 4], "", bearer("admin")));
  for (const char byte : request("GET", "/", "", bearer("admin"))) client.send({&byte, 1});
  for (std::size_t i = 0; i <= 100; ++i) ASSERT_EQ(client.receive().status, i % 4 == 1 ? 404 : 200) << i;
}

TEST_F(Tls, ALastAnswerEndsWithCloseNotify) {
  auto client = connect_tls();
  client.send(request("GET", "/healthz", "", "Connection: close\r\n"));
  EXPECT_TRUE(client.receive_all().ends_with("ok\n"));
  EXPECT_NE(SSL_get_shutdown(client.tls()) & SSL_RECEIVED_SHUTDOWN, 0);
}

TEST_F(Tls, ALastAnswerArrivesWholeWhateverTheClientSendsMeanwhile) {
  secure(SecurityMode::allow);
  const std::string value(std::size_t{2} << 20, 'v');
  ASSERT_EQ(ask("PUT", path, value).status, 201);
  for (const bool uses_tls : {true, false}) {
    RawClient client = uses_tls ? connect_tls(4096) : RawClient(server().port(), 4096);
    client.send(request("GET", path, "", "Connection: close\r\n"));
    ASSERT_EQ(client.line(), "HTTP/1.1 200 OK");
    if (uses_tls) {
      SSL_shutdown(client.tls());  // sends close_notify
    } else {
      client.send("\r\n");
    }
    EXPECT_TRUE(client.receive_all().ends_with(value)) << uses_tls;
  }
}

TEST_F(Tls, AHandshakeHasADeadline) {
  options.head_timeout = std::chrono::milliseconds(50);
  auto silent = connect();
  auto stalled = connect();
  stalled.send("\x16\x03\x01");
  EXPECT_TRUE(silent.closes());
  EXPECT_TRUE(stalled.closes());
}

TEST_F(Tls, StalledHandshakesDisplaceNoUser) {
  options.max_connections = 20;
  auto user = connect_tls();
  ASSERT_EQ(status_on(user), 200);
  std::vector<RawClient> stalled;
  for (int i = 0; i < 100; ++i) stalled.emplace_back(connect()).send("\x16\x03\x01");
  stalled.front().closes();
  EXPECT_EQ(status_on(user), 200);
}

TEST_F(Tls, EndlessKeyUpdatesCloseTheConnection) {
  auto client = connect_tls();
  const int on = 1;
  ::setsockopt(SSL_get_fd(client.tls()), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
  int answered = 0;
  while (answered < 100 && SSL_key_update(client.tls(), SSL_KEY_UPDATE_REQUESTED) == 1 &&
         status_on(client) == 200)
    ++answered;
  EXPECT_GT(answered, 10);
  EXPECT_LT(answered, 100);
}

TEST_F(Tls, ANewCertificateServesNewConnectionsUnlessItIsBroken) {
  auto old = connect_tls();
  EXPECT_EQ(old.server_name(), "/CN=delhi");
  options.access->set_credentials(test_credentials("renewed"));
  EXPECT_EQ(connect_tls().server_name(), "/CN=renewed");
  EXPECT_EQ(status_on(old), 200);

  NodeCredentials broken = test_credentials("broken");
  broken.private_key_pem = test_credentials().private_key_pem;
  options.access->set_credentials(broken);
  EXPECT_EQ(connect_tls().server_name(), "/CN=renewed");
  EXPECT_NE(audit_log().find("refused the new certificate"), std::string::npos);
  EXPECT_FALSE(HttpServer(options, backend).start());
}

}  // namespace
}  // namespace dkv::testing
