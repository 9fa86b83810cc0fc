// Requests that cpp-httplib routes. Its defaults and limits must not show in any answer.
#include <gtest/gtest.h>

#include "gateway/server/http/routes.hpp"
#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

using Routing = ServerTest;

TEST_F(Routing, HeadersThatTheLibraryActsOnChangeNoAnswer) {
  Response expected = ask("GET", "/");
  expected.headers.erase("date");
  const std::vector<std::string> headers = {
      "Range: bytes=0-1",     "range: nonsense",     "Accept-Encoding: gzip, br",
      "Accept: ;;q=x",        "Connection: clos%65", "Empty:",
      "Odd: \xff\t%00%0d%0a", "REMOTE_ADDR: x",      "Long: " + std::string(16'000, 'x')};
  for (const std::string& header : headers) {
    Response response = ask("GET", "/", "", header + "\r\n");
    response.headers.erase("date");
    EXPECT_EQ(response.status, 200) << header;
    EXPECT_EQ(response.headers, expected.headers) << header;
    EXPECT_EQ(response.body, expected.body) << header;
  }
}

TEST_F(Routing, SendsNoContinueAfterTheBody) {
  auto client = connect();
  client.send(request("POST", "/v1/batch", "{}", "Expect: 100-continue\r\n"));
  EXPECT_EQ(client.line(), "HTTP/1.1 400 Bad Request");
}

TEST_F(Routing, ABatchIsJsonWhateverItsContentType) {
  const std::string body = R"({"operations":[{"op":"get","key":"k"}]})" + std::string(10'000, ' ');
  for (const std::string type : {"application/x-www-form-urlencoded", "multipart/form-data"})
    EXPECT_EQ(ask("POST", "/v1/batch", body, "Content-Type: " + type + "\r\n").status, 200) << type;
}

TEST_F(Routing, HandlersGetTheWholeTarget) {
  EXPECT_EQ(ask("GET", "/v1/kv?start=?a?" + std::string(16'000, '&') + "prefix=a=b").status, 200);
  EXPECT_EQ(backend.last_scan.start, "?a?");
  EXPECT_EQ(backend.last_scan.prefix, "a=b");
  const std::string name(7'000, 'n');
  EXPECT_EQ(ask("DELETE", "/v1/nodes/%0A" + name).status, 200);
  EXPECT_EQ(backend.last_control.node, "\n" + name);
  EXPECT_EQ(ask("DELETE", "/v1/nodes/" + name + name).status, 200) << "beyond the library's limit";
  EXPECT_EQ(backend.last_control.node, name + name);
  for (std::size_t size = 185; size < 195; ++size) {  // the library sees 200 bytes of the path
    EXPECT_EQ(ask("DELETE", "/v1/nodes/" + name.substr(0, size) + "%2F").status, 200) << size;
    EXPECT_EQ(backend.last_control.node, name.substr(0, size) + '/');
  }
  EXPECT_EQ(ask("DELETE", "/v1/nodes/" + name + "%zz").status, 400);
}

TEST_F(Routing, NamesInPathsAreDecodedStrictly) {
  for (const auto& [sent, name] : {std::pair{"%61+%0A%ff", "a+\n\xff"}, {"%2541", "%41"}, {"a%2Fb", "a/b"}}) {
    EXPECT_EQ(ask("DELETE", std::string("/v1/nodes/") + sent).status, 200) << sent;
    EXPECT_EQ(backend.last_control.node, name);
  }
  for (const char* sent : {"%zz", "a%4", "%u0041"})
    EXPECT_EQ(ask("DELETE", std::string("/v1/nodes/") + sent).status, 400) << sent;
  EXPECT_EQ(ask("DELETE", "/v1/%6Eodes/a").status, 404);
  EXPECT_EQ(ask("GET", "/v1/status%uD800").status, 404) << "the library decodes this escape to nothing";
}

TEST_F(Routing, PathsMatchAsTheyWereSent) {
  for (const char* path : {"/%68ealthz", "/v1%2Fstatus", "/v1/openapiXjson", "/healthz/", "//healthz"})
    EXPECT_EQ(ask("GET", path).status, 404) << path;
  EXPECT_EQ(ask("GET", "http://host/healthz").status, 200);
  EXPECT_EQ(ask("GET", "HTTP://host/healthz").status, 200);
  EXPECT_EQ(ask("GET", "/healthz#part").status, 400);
  for (const char* method : {"BREW", "TRACE", "CONNECT", "PRI", "get"})
    EXPECT_EQ(ask(method, "/healthz").status, 405) << method;
}

TEST_F(Routing, NoWriteIgnoresAConditionOrAChecksum) {
  for (const http::Route& route : http::routes()) {
    const std::string path = std::string(route.path) + (route.is_prefix() ? "a" : "");
    const bool is_short_write = path == "/set" || path == "/delete";
    const bool is_of_key = is_short_write || path == "/v1/kv/a" || path == "/v1/files/a";
    std::vector<std::string> headers = {"Content-MD5: 00",
                                        "Content-Digest: sha-256=:AAAA:", "If: (<urn:lock>)"};
    if (!is_of_key) headers.insert(headers.end(), {"If-Match: \"1-1\"", "If-None-Match: *"});
    for (const std::string_view method : route.methods) {
      if ((method == "GET" || method == "HEAD") && !is_short_write) continue;
      for (const std::string& header : headers) {
        const Response refused = ask(std::string(method), path, "", header + "\r\n");
        EXPECT_EQ(refused.status, 400) << method << ' ' << path << ' ' << header;
        EXPECT_NE(refused.body.find(header.substr(0, header.find(':'))), std::string::npos) << refused.body;
      }
    }
  }
  EXPECT_EQ(backend.operations(), 0U);
}

TEST_F(Routing, AWriteIgnoresIfUnmodifiedSince) {
  EXPECT_EQ(
      ask("PUT", "/v1/kv/a", "v", "If-Unmodified-Since: Sun, 27 Dec 2026 09:00:00 GMT\r\n").status / 100, 2);
  EXPECT_EQ(backend.operations(), 1U);
}

TEST_F(Routing, MonitoringAnswersWhileScansHoldEveryWorker) {
  options.threads = 2;
  backend.status.ready = true;
  backend.hold();
  std::vector<RawClient> scans;
  for (int i = 0; i < 20; ++i) {
    // A scan that is pipelined behind a probe must not keep the probe's thread.
    scans.emplace_back(connect()).send(request("GET", "/readyz") + request("GET", "/v1/kv"));
    ASSERT_EQ(scans.back().receive().status, 200);
  }
  backend.await_held(2);
  for (const char* path : {"/healthz", "/readyz", "/metrics", "/v1/status"})
    EXPECT_EQ(ask("GET", path).status, 200) << path;
  backend.release();
  for (RawClient& scan : scans) EXPECT_EQ(scan.receive().status, 200);
}

}  // namespace
}  // namespace dkv::testing
