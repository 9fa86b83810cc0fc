// The client among fake nodes that demand CURVE keys.
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <gtest/gtest.h>

#include "gateway/client/client.hpp"
#include "tests/gateway/client/fake_node.hpp"
#include "topology/access/credentials.hpp"

namespace dkv::test {
namespace {

/// A node that admits one token, and a credentials file for it.
class SecureFake {
 public:
  SecureFake() {
    folder_ = (std::filesystem::temp_directory_path() / "dkv-login-XXXXXX").string();
    DKV_ASSERT(::mkdtemp(folder_.data()) != nullptr);
    listen_with(key);
    node.set_topology(topology_of({&node}));
    write(token, {key.public_key});
  }
  ~SecureFake() {
    node.stop();
    std::filesystem::remove_all(folder_);
  }

  std::string path() const { return folder_ + "/user.json"; }
  void write(const std::string& file_token, std::vector<std::string> keys, bool allow_open = false) const {
    std::ofstream(path()) << format_client_credentials({file_token, {}, "", std::move(keys), allow_open});
  }
  void listen_with(const KeyPair& server_key) {
    node.restart_with_key(server_key.secret_key, [this](const std::string& client_key) -> std::string {
      if (denials > 0 && denials-- > 0) return denial;
      return client_key == key_of_token(token).public_key ? "200" : "400";
    });
  }
  ClientOptions options() const {
    return {.seeds = {node.endpoint()}, .deadline = std::chrono::seconds(60), .credentials = path()};
  }

  const KeyPair key = new_key();
  const std::string token = new_token();
  std::string denial = "400";
  std::atomic<int> denials = 0;  // handshakes that get `denial`, whatever their key
  FakeNode node;

 private:
  std::string folder_;
};

template <class T>
void expect_unauthenticated(const Result<T>& result, const std::string& cause) {
  ASSERT_FALSE(result) << cause;
  EXPECT_EQ(result.error().code, Errc::unauthenticated) << result.error().message;
  EXPECT_NE(result.error().message.find(cause), std::string::npos) << result.error().message;
}

std::string error_reply(const rpc::Request& request, Errc code) {
  return rpc::encode(rpc::Reply{request.request_id, Error{code, "by script"}});
}

TEST(Login, NamesEachCauseOfARefusal) {
  SecureFake wrong_token;
  SecureFake wrong_key;
  SecureFake no_file;
  SecureFake open;
  wrong_token.write(new_token(), {wrong_token.key.public_key});
  wrong_key.write(wrong_key.token, {new_key().public_key, new_key().public_key}, true);
  std::filesystem::remove(no_file.path());
  open.listen_with({});
  ClientOptions anonymous = no_file.options();
  anonymous.credentials = "";

  std::vector<std::jthread> threads;
  const auto check = [&](const ClientOptions& options, const std::string& cause) {
    threads.emplace_back([=] { expect_unauthenticated(Client(options).put("k", "v"), cause); });
    threads.emplace_back([=] { expect_unauthenticated(Client(options).scan({}), cause); });
    threads.emplace_back([=] { expect_unauthenticated(Client(options).status(options.seeds[0]), cause); });
  };
  check(wrong_token.options(), "refused the token in " + wrong_token.path());
  check(wrong_key.options(), "server key");
  check(no_file.options(), no_file.path() + ": No such file");
  check(open.options(), "is not secured");
  check(anonymous, "requires credentials");
}

TEST(Login, FollowsANodeFromOpenToSecureAndToANewKey) {
  SecureFake fake;
  fake.write(fake.token, {new_key().public_key, fake.key.public_key}, true);
  fake.listen_with({});
  Client client(fake.options());
  ASSERT_TRUE(client.put("k", "v"));
  fake.listen_with(fake.key);
  ASSERT_TRUE(client.get("k"));
  const KeyPair next = new_key();
  fake.write(fake.token, {fake.key.public_key, next.public_key});
  fake.listen_with(next);
  EXPECT_TRUE(client.get("k"));
}

TEST(Login, RetriesWhileANodeDoesNotKnowTheUser) {
  for (const char* status : {"400", "300"}) {
    SecureFake fake;
    fake.denial = status;
    fake.denials = 1;
    EXPECT_TRUE(Client(fake.options()).put("k", "v")) << status;
  }
}

TEST(Login, UsesOtherNodesWhenOneRefuses) {
  SecureFake good;
  SecureFake refusing;
  refusing.listen_with(good.key);  // it knows another token
  good.node.set_topology(topology_of({&good.node, &refusing.node}, 1, true));
  ClientOptions options = good.options();
  options.seeds.insert(options.seeds.begin(), refusing.node.endpoint());
  Client client(options);
  const std::string key = key_of_shard(0, 2);
  ASSERT_TRUE(client.put(key, "v"));
  for (int i = 0; i < 4; ++i) EXPECT_TRUE(client.get(key, ReadMode::replica));
  expect_unauthenticated(client.put(key_of_shard(1, 2), "v"), refusing.node.endpoint());
}

TEST(Login, AwaitsEarlierWritesBeforeItReplacesARevokedConnection) {
  SecureFake fake;
  Client client(fake.options());
  ASSERT_TRUE(client.topology());
  std::string late;
  fake.node.set_script([&](const rpc::Request& request) -> std::vector<std::string> {
    if (fake.node.requests() == 1) {
      late = fake.node.answer(request);
      return {};
    }
    if (fake.node.requests() == 2) return {error_reply(request, Errc::unauthenticated), late};
    return {fake.node.answer(request)};
  });
  const Operation first{OpCode::put, "first", "v"};
  const Ticket ticket = client.submit({&first, 1});
  client.flush();
  EXPECT_TRUE(client.put("second", "v"));
  EXPECT_EQ(client.wait(ticket)->results[0].code, Errc::ok);
  EXPECT_EQ(fake.node.requests(), 3);
}

TEST(Login, ReportsARefusalAmongNodesAsUnavailable) {
  SecureFake fake;
  fake.write(new_token(), {fake.key.public_key});
  ClientOptions options = fake.options();
  options.is_among_nodes = true;
  options.deadline = std::chrono::milliseconds(300);
  EXPECT_EQ(Client(options).put("k", "v").error().code, Errc::unavailable);
}

}  // namespace
}  // namespace dkv::test
