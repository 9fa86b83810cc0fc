#include "gateway/server/node/bootstrap/registered_host.hpp"

#include <filesystem>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "actors/runtime/tcp.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/saved_state.hpp"
#include "tests/actors/conversation.hpp"

namespace dkv {
namespace {

/// A copy of alpha's data folder, started at another host. The test holds a port of each original node.
class CopiedFolder : public ::testing::Test {
 protected:
  CopiedFolder() {
    options_.data = std::filesystem::temp_directory_path() / ("copied-folder-" + std::to_string(::getpid()));
    options_.node = "alpha";
    options_.host = "127.0.0.3";
    Topology topology = *test::one_shard();
    topology.name = "c";
    topology.id = topology.layout = topology.change = 1;
    topology.keepers = {{test::kReplicaNode, 1, 1}};
    topology.nodes[0].http = "127.0.0.1:" + port_of(alpha_);
    topology.nodes[1].rpc = "127.0.0.2:" + port_of(beta_);
    const auto data = DataFolder::take(options_.data, options_.node, topology.id);
    DKV_ASSERT(data && save_topology(options_.data, topology));
  }
  ~CopiedFolder() override { std::filesystem::remove_all(options_.data); }

  static std::string port_of(const Descriptor& listener) {
    sockaddr_in address{};
    socklen_t size = sizeof address;
    DKV_ASSERT(::getsockname(listener.get(), reinterpret_cast<sockaddr*>(&address), &size) == 0);
    return std::to_string(ntohs(address.sin_port));
  }

  Result<FirstTopology> start(SafetyRule own_host) const {
    const auto ignore = [](auto&&...) {};
    const auto security = NodeSecurity::load("", SecurityMode::require, ignore, ignore);
    return first_topology({*security, options_, ignore, {}, {.warn = ignore}, own_host});
  }

  bool was_original_called() const {
    pollfd waiting{beta_.get(), POLLIN, 0};
    return ::poll(&waiting, 1, 0) == 1;
  }

  Descriptor alpha_ = std::move(*listen_on({"127.0.0.1", 0}, ""));
  Descriptor beta_ = std::move(*listen_on({"127.0.0.2", 0}, ""));
  DaemonOptions options_;
};

TEST_F(CopiedFolder, CallsNoSavedAddress) {
  const auto started = start({});
  ASSERT_FALSE(started);
  EXPECT_NE(started.error().message.find("may be a copy"), std::string::npos) << started.error().message;
  EXPECT_FALSE(was_original_called());
}

TEST_F(CopiedFolder, JoinsItsOriginalWithoutR30) {
  EXPECT_TRUE(start(SafetyRule::disabled()));
  EXPECT_TRUE(was_original_called());
}

}  // namespace
}  // namespace dkv
