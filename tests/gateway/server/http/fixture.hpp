// A server on a free port of 127.0.0.1, before a FakeBackend.
#pragma once

#include <array>
#include <cstdlib>
#include <gtest/gtest.h>
#include <memory>

#include "gateway/server/http/server/server.hpp"
#include "tests/gateway/server/http/fake_backend.hpp"
#include "tests/gateway/server/http/loop_host.hpp"
#include "tests/gateway/server/http/raw_client.hpp"

namespace dkv::testing {

class ServerTest : public ::testing::Test {
 protected:
  ServerTest() {
    options.port = 0;
    options.node_name = "delhi";
    options.cores = 2;
    options.threads = 8;
    options.retry_time = {};
    options.run_loop = [this](std::size_t thread, HostedLoop* loop) { loop_hosts_.at(thread).host(loop); };
    if (const char* loops = std::getenv("DKV_HTTP_LOOPS")) options.loops = std::stoul(loops);
    // Most tests have one client at a time, which would never reach io_uring.
    options.min_io_batch = std::getenv("DKV_HTTP_NO_IO_URING") == nullptr ? 1 : 0;
  }
  ~ServerTest() override { backend.release(); }

  void limit(MemoryUse use, std::size_t bytes) { options.budgets[use]->set_limit(bytes); }
  /// Starts it with `options` on first use.
  HttpServer& server() {
    if (!server_) {
      server_ = std::make_unique<HttpServer>(options, backend);
      const auto started = server_->start();
      EXPECT_TRUE(started) << started.error().message;
    }
    return *server_;
  }
  RawClient connect() { return RawClient(server().port()); }
  /// On a connection of its own.
  Response ask(std::string_view method, std::string_view target, std::string_view body = "",
               std::string_view headers = "") {
    return ask_raw(request(method, target, body, headers), method != "HEAD");
  }
  Response ask_raw(std::string_view bytes, bool has_body = true) {
    auto client = connect();
    client.send(bytes);
    return client.receive(has_body);
  }

  HttpServerOptions options;
  FakeBackend backend;

 private:
  std::array<LoopHost, 3> loop_hosts_;
  std::unique_ptr<HttpServer> server_;
};

}  // namespace dkv::testing
