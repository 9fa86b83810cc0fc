// What pages in browsers may do. The headers are those that Firefox and Chromium send.
#include <gtest/gtest.h>

#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {
namespace {

constexpr const char* kBrowser =
    "User-Agent: Mozilla/5.0 (X11; Linux x86_64; rv:128.0) Gecko/20100101 Firefox/128.0\r\n";

class Pages : public ServerTest {
 protected:
  Pages() { options.own_host = "kv.example.org"; }

  /// `host`: what the browser's address has; `fields`: others.
  Response ask_at(const std::string& host, const std::string& method, const std::string& target,
                  const std::string& fields) {
    auto client = connect();
    client.send(method + " " + target + " HTTP/1.1\r\nHost: " + host + "\r\n" + kBrowser + fields +
                (method == "GET" ? "\r\n" : "Content-Length: 1\r\n\r\nv"));
    return client.receive();
  }
  int status_of_write(const std::string& host, const std::string& origin) {
    return ask_at(host, "PUT", "/v1/kv/" + key, "Origin: " + origin + "\r\n").status;
  }

  const std::string key = key_of_shard("delhi");
};

TEST_F(Pages, WriteWhereTheyAreTheNodesOwn) {
  EXPECT_EQ(status_of_write("10.0.0.2:8080", "http://10.0.0.2:8080"), 201);
  EXPECT_EQ(status_of_write("[fd00::1]:8080", "http://[fd00::1]:8080"), 200);
  EXPECT_EQ(status_of_write("localhost:8080", "http://localhost:8080"), 200);
  EXPECT_EQ(status_of_write("KV.example.org", "https://kv.example.org"), 200);
}

TEST_F(Pages, OfOthersChangeNothing) {
  EXPECT_EQ(status_of_write("10.0.0.2:8080", "https://elsewhere.example"), 403);
  EXPECT_EQ(status_of_write("10.0.0.2:8080", "http://10.0.0.3:8080"), 403);
  EXPECT_EQ(status_of_write("10.0.0.2:8080", "null"), 403);
  // A name of theirs that was made to point here.
  EXPECT_EQ(status_of_write("elsewhere.example:8080", "http://elsewhere.example:8080"), 403);
  for (const char* target : {"/v1/batch", "/v1/rebalance", "/set?value=1&key=a", "/delete?key=a"}) {
    EXPECT_EQ(ask_at("10.0.0.2:8080", "POST", target, "Origin: https://elsewhere.example\r\n").status, 403);
  }
  EXPECT_EQ(ask_at("10.0.0.2:8080", "DELETE", "/v1/kv?prefix=a", "Origin: null\r\n").status, 403);
  EXPECT_EQ(backend.operations(), 0U);
}

TEST_F(Pages, BehindAProxyWriteOnlyToTheirOwnOrigin) {
  const auto is_refused = [&](const std::string& host, const std::string& method, const std::string& fields) {
    const std::string target = method == "PUT" ? "/v1/kv/" + key : "/set?key=" + key;
    return ask_at(host, method, target, "Origin: http://proxy.example\r\n" + fields).status == 403;
  };
  const std::string via = "Via: 1.1 proxy\r\n";
  EXPECT_FALSE(is_refused("upstream", "PUT", via));
  EXPECT_FALSE(is_refused("upstream", "POST", "Sec-Fetch-Site: same-origin\r\n"));
  EXPECT_FALSE(is_refused("upstream", "POST", "X-Same-Origin: 1\r\n"));
  EXPECT_FALSE(is_refused("proxy.example", "POST", via));
  EXPECT_TRUE(is_refused("upstream", "POST", via + "Content-Type: text/plain\r\n")) << "any form can send it";
  EXPECT_TRUE(is_refused("upstream", "PUT", via + "Sec-Fetch-Site: same-site\r\n"));
  EXPECT_TRUE(is_refused("proxy.example", "PUT", "X-Same-Origin: 1\r\n")) << "DNS rebinding";
}

// An image sends no Origin, and over plain HTTP no Sec-Fetch-Site.
TEST_F(Pages, GetAButtonInPlaceOfAWriteByGet) {
  const auto shown = ask_at("10.0.0.2:8080", "GET", "/set?value=1&key=" + key, "");
  EXPECT_EQ(shown.status, 403);
  EXPECT_EQ(shown.header("content-type"), "text/html; charset=utf-8");
  EXPECT_NE(shown.body.find("<form method=\"post\">"), std::string::npos);
  EXPECT_EQ(backend.operations(), 0U);

  // The button's request.
  const std::string form = "forward=true";
  EXPECT_EQ(ask("POST", "/set?value=1&key=" + key, form,
                std::string(kBrowser) +
                    "Origin: http://127.0.0.1\r\nContent-Type: application/x-www-form-urlencoded\r\n")
                .status,
            403)
      << "another port is another origin";
  const std::string own = "127.0.0.1:" + std::to_string(server().port());
  auto client = connect();
  client.send("POST /set?value=1&key=" + key + " HTTP/1.1\r\nHost: " + own + "\r\nOrigin: http://" + own +
              "\r\nContent-Type: application/x-www-form-urlencoded\r\nContent-Length: 12\r\n\r\n" + form);
  EXPECT_EQ(client.receive().body, "OK");
}

TEST_F(Pages, OfAnAllowedOriginWriteAndReadAnswers) {
  options.allowed_origins = {"https://app.example.org"};
  const std::string origin = "Origin: https://app.example.org\r\n";
  const std::string path = "/v1/kv/" + key;
  const auto may = ask("OPTIONS", path, "", origin + "Access-Control-Request-Method: PUT\r\n");
  EXPECT_EQ(may.status, 204);
  EXPECT_EQ(may.header("access-control-allow-origin"), "https://app.example.org");
  EXPECT_NE(may.header("access-control-allow-methods").find("PUT"), std::string::npos);
  EXPECT_NE(may.header("access-control-allow-headers").find("If-Match"), std::string::npos);
  EXPECT_EQ(ask("PUT", path, "Ada", origin).status, 201);
  for (const std::string& target : {path, std::string("/v1/kv?prefix=a"), std::string("/healthz")}) {
    const auto read = ask("GET", target, "", origin);
    EXPECT_EQ(read.header("access-control-allow-origin"), "https://app.example.org") << target;
    EXPECT_EQ(read.header("vary"), "Origin") << target;
  }
  const auto other = ask("GET", path, "", "Origin: https://elsewhere.example\r\n");
  EXPECT_EQ(other.body, "Ada");  // which the browser does not show
  EXPECT_EQ(other.header("access-control-allow-origin"), "");
  auto stream = connect();
  stream.send(request("GET", "/v1/watch", "", origin));
  std::string head;
  while (const auto line = stream.line()) {
    if (line->empty()) break;
    head += *line + "\n";
  }
  EXPECT_NE(head.find("Access-Control-Allow-Origin: https://app.example.org\n"), std::string::npos) << head;
}

TEST_F(Pages, AreNothingThatProgramsNotice) {
  EXPECT_EQ(ask("GET", "/set?value=1&key=" + key, "", "User-Agent: curl/7.88.1\r\n").body, "OK");
  EXPECT_EQ(ask("GET", "/set?value=2&key=" + key).body, "OK");
  const auto read = ask("GET", "/get?key=" + key);
  EXPECT_EQ(read.body, "2");
  EXPECT_EQ(read.header("vary"), "");
}

}  // namespace
}  // namespace dkv::testing
