// A batch never waits, and leaves to its caller what it cannot move.
#include "gateway/server/http/server/socket_batch.hpp"

#include <filesystem>
#include <future>
#include <gtest/gtest.h>
#include <sys/socket.h>

#include "actors/runtime/descriptor.hpp"
#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

/// The sockets block, so that a batch which waits would hang.
struct SocketPair {
  SocketPair() {
    std::array<int, 2> ends{};
    EXPECT_EQ(::socketpair(AF_UNIX, SOCK_STREAM, 0, ends.data()), 0);
    ours = Descriptor(ends[0]);
    theirs = Descriptor(ends[1]);
  }
  void write(std::string_view bytes) const {
    EXPECT_EQ(::send(theirs.get(), bytes.data(), bytes.size(), 0), std::ssize(bytes));
  }
  static std::string unread(const Descriptor& end) {
    std::string bytes(std::size_t{4} << 20, '\0');
    const ssize_t size = ::recv(end.get(), bytes.data(), bytes.size(), MSG_DONTWAIT);
    return bytes.substr(0, static_cast<std::size_t>(std::max<ssize_t>(size, 0)));
  }

  Descriptor ours;
  Descriptor theirs;
};

class SocketBatch : public ::testing::Test {
 protected:
  void SetUp() override {
    auto opened = http::SocketBatch::open(2);
    if (!opened) GTEST_SKIP() << "no io_uring: " << opened.error().message;
    batch = std::move(*opened);
  }
  /// On another thread, because the ring's end would interrupt this one in a later test.
  std::span<const http::SocketBatch::Transfer> run() {
    return std::async(std::launch::async, [this] { return batch->run(); }).get();
  }

  std::unique_ptr<http::SocketBatch> batch;
  std::array<SocketPair, http::SocketBatch::kCapacity> pairs;
};

TEST_F(SocketBatch, GivesEachSocketItsOwnBytes) {
  for (const SocketPair& pair : pairs) {
    pair.write(std::to_string(pair.ours.get()));
    batch->receive(pair.ours.get());
  }
  EXPECT_TRUE(batch->is_full());
  const auto done = run();
  ASSERT_EQ(done.size(), pairs.size());
  for (const auto& [fd, bytes] : done) EXPECT_EQ(bytes, std::to_string(fd));
  EXPECT_TRUE(run().empty());
}

TEST_F(SocketBatch, LeavesNoReadOutstanding) {
  pairs[1].theirs.close();
  pairs[2].write(std::string(http::SocketBatch::kReadBytes, 'a') + "rest");
  for (const SocketPair& pair : std::span(pairs).first(3)) batch->receive(pair.ours.get());
  const auto done = run();
  EXPECT_EQ(done[0].bytes, "");
  EXPECT_EQ(done[1].bytes, "");
  EXPECT_EQ(done[2].bytes, std::string(http::SocketBatch::kReadBytes, 'a'));
  pairs[0].write("late");
  EXPECT_EQ(SocketPair::unread(pairs[0].ours), "late");
  EXPECT_EQ(SocketPair::unread(pairs[2].ours), "rest");
}

TEST_F(SocketBatch, ReportsShortAndFailedSendsAndLeavesNoneOutstanding) {
  const std::string large(std::size_t{4} << 20, 'a');
  pairs[1].theirs.close();
  batch->send(pairs[0].ours.get(), large);
  batch->send(pairs[0].ours.get(), "no space");
  batch->send(pairs[1].ours.get(), "no reader");
  batch->send(pairs[2].ours.get(), "whole");
  const auto done = run();
  EXPECT_GT(done[0].bytes.size(), 0U);
  EXPECT_LT(done[0].bytes.size(), large.size());
  EXPECT_EQ(done[1].bytes, "");
  EXPECT_EQ(done[2].bytes, "");
  EXPECT_EQ(done[3].bytes, "whole");
  EXPECT_EQ(SocketPair::unread(pairs[0].theirs).size(), done[0].bytes.size());
  EXPECT_EQ(SocketPair::unread(pairs[0].theirs), "");
  EXPECT_EQ(SocketPair::unread(pairs[2].theirs), "whole");
}

TEST_F(SocketBatch, LeavesALoneTransferToItsCaller) {
  batch->send(pairs[0].ours.get(), "alone");
  EXPECT_EQ(run()[0].bytes, "");
  EXPECT_EQ(SocketPair::unread(pairs[0].theirs), "");
}

using BatchedAnswers = ServerTest;

TEST_F(BatchedAnswers, ReachTheirClientsWhileOthersHaveGone) {
  constexpr int kClients = 50;
  const auto path = [](int i) { return "/v1/kv/" + key_of_shard("delhi", std::to_string(i) + "-"); };
  const auto value = [](int i) { return std::string(static_cast<std::size_t>(i) * 1000 + 1, 'v'); };
  for (int i = 0; i < kClients; ++i) ASSERT_EQ(ask("PUT", path(i), value(i)).status, 201);
  backend.hold();
  std::map<int, RawClient> clients;
  for (int i = 0; i < kClients; ++i)
    clients.emplace(i, RawClient(server().port(), 1024)).first->second.send(request("GET", path(i)));
  backend.await_held(kClients);
  for (int i = 0; i < kClients; i += 3) clients.erase(i);
  backend.release();
  for (auto& [i, client] : clients) {
    EXPECT_EQ(client.receive().body, value(i));
    client.send(request("GET", path(0)));
    EXPECT_EQ(client.receive().body, value(0));
  }
}

/// The server's end of the client's connection, or -1.
int find_server_socket(const RawClient& client) {
  const auto address = [](auto get_name, int fd) {
    sockaddr name{};
    socklen_t size = sizeof name;
    return get_name(fd, &name, &size) == 0 ? std::string(name.sa_data, sizeof name.sa_data) : std::string();
  };
  const std::string wanted = address(::getsockname, client.fd());
  for (const auto& entry : std::filesystem::directory_iterator("/proc/self/fd")) {
    const int fd = std::stoi(entry.path().filename());
    if (address(::getpeername, fd) == wanted) return fd;
  }
  return -1;
}

using BatchedReads = ServerTest;

// SO_RCVLOWAT hides the second request from epoll, as if it had arrived just after epoll_wait().
TEST_F(BatchedReads, ServeARequestThatArrivesWhileAWorkerReturnsTheConnection) {
  const std::string key = key_of_shard("delhi", "key-");
  ASSERT_EQ(ask("PUT", "/v1/kv/" + key, "value").status, 201);
  const std::string get = R"({"op": "get", "key": ")" + key + "\"}";
  std::string batch = R"({"operations": [)" + std::string(std::size_t{100} << 10, ' ') + get;
  for (int i = 0; i < 1000; ++i) batch += "," + get;
  backend.hold();
  RawClient client = connect();
  client.send(request("POST", "/v1/batch", batch + "]}"));
  backend.await_held(1);
  const int fd = find_server_socket(client);
  const auto set_low_water_mark = [fd](int bytes) {
    ASSERT_EQ(::setsockopt(fd, SOL_SOCKET, SO_RCVLOWAT, &bytes, sizeof bytes), 0);
  };
  set_low_water_mark(4096);
  client.send(request("GET", "/v1/kv/" + key));
  backend.release();
  EXPECT_EQ(client.receive().status, 200);
  // Meanwhile the loop takes the connection back.
  for (int i = 0; i < 20; ++i) ASSERT_EQ(ask("GET", "/v1/kv/" + key).status, 200);
  set_low_water_mark(1);
  EXPECT_EQ(client.receive().body, "value");
}

}  // namespace
}  // namespace dkv::testing
