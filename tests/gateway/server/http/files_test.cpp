// /v1/files. tests/system/test_files.py tests its locks and TTLs on real nodes.
#include "gateway/server/http/files/file_lock.hpp"
#include "messages/codec/base64.hpp"
#include "tests/gateway/server/http/secure_fixture.hpp"

namespace dkv::testing {
namespace {

class Files : public SecureServerTest {
 protected:
  Files() {
    secure(SecurityMode::allow);
    options.allowed_origins = {"*"};
    set_user({"reader", UserRole::user, {{"app/", Access::read}}});
    set_user({"writer", UserRole::user, {{"app/", Access::write}}});
  }

  static std::string basic(const std::string& user) {
    return "Authorization: Basic " + to_base64("anyone:" + token_of(user)) + "\r\n";
  }

  /// Whether a read with a TTL of 100 s touches a record that has `left_ms` to live.
  bool extends(std::uint64_t left_ms, const std::string& headers = "", const std::string& lease = "") {
    OperationResult found;
    found.lease_id = std::make_shared<const std::string>(lease);
    found.version = {Epoch{7}, Seq{9}};
    found.ttl_ms = left_ms;
    backend.answers_all = found;
    EXPECT_EQ(https("GET", "/v1/files/ttl=100s/" + key, headers).status, 200);
    const Operation last = backend.last().operations.at(0);
    if (last.code != OpCode::touch) return false;
    EXPECT_EQ(last.condition, (Condition{Condition::Kind::version, found.version}));
    EXPECT_EQ(last.ttl, (Ttl{Ttl::Kind::limited, 100'000}));
    return true;
  }

  const std::string key = key_of_shard("delhi", "app/key");
  const std::string url = "/v1/files/" + key;
};

TEST_F(Files, AreForwardedTakePostAndIgnoreUnknownParameters) {
  const std::string remote = key_of_shard("mumbai");
  EXPECT_EQ(ask("POST", "/v1/files/" + remote + "?slug=a&slug=%zz&forward=false", "Ada").status, 201);
  EXPECT_EQ(backend.records().at(remote), "Ada");
  EXPECT_EQ(ask("PUT", "/v1/files/" + remote, "Bob", "Expect: 100-continue\r\n").status, 200);
  EXPECT_EQ(ask("POST", "/v1/files/a%20b/incr", "1").status, 201);
  EXPECT_EQ(ask("GET", "/v1/files/a%20b/incr?service=git-upload-pack").body, "1");
  EXPECT_EQ(backend.records().at("a b/incr"), "1");
  EXPECT_EQ(ask("GET", "/get?key=" + remote).status, 307);
  EXPECT_EQ(ask("GET", "/v1/kv/" + key + "?slug=a").status, 400);
}

TEST_F(Files, AreForwardedWhileTheLocalPrimaryChanges) {
  ask("PUT", url, "Ada");
  backend.refuses_all = Error{Errc::unavailable, "the shard's primary is changing"};
  EXPECT_EQ(ask("GET", url).body, "Ada");
  EXPECT_EQ(ask("POST", url, "Bob").status, 200);
  EXPECT_EQ(ask("GET", "/v1/kv/" + key + "?forward=true").body, "Bob");
  backend.refuses_all = Error{Errc::unknown_outcome, "not confirmed"};
  EXPECT_EQ(ask("POST", url, "Eve").status, 504);
}

TEST_F(Files, TakeATtlFromTheFirstSegment) {
  for (const std::string& target : {"ttl=2s/" + key, "ttl%3D2s/" + key, key + "?ttl=2s"}) {
    EXPECT_LT(ask("PUT", "/v1/files/" + target, target).status, 300);
    EXPECT_EQ(backend.last().operations.at(0).ttl, (Ttl{Ttl::Kind::limited, 2'000}));
    EXPECT_EQ(backend.records().at(key), target);
  }
  EXPECT_EQ(ask("PUT", "/v1/files/ttl=forever/ttl=2s/a", "1").status, 201);
  EXPECT_TRUE(backend.records().contains("ttl=2s/a"));
  for (const std::string wrong : {"ttl=soon/a", "ttl=/a", "ttl=2s/", "ttl=2s/a?ttl=3s", "%zz/a"})
    EXPECT_EQ(ask("PUT", "/v1/files/" + wrong, "1").status, 400) << wrong;
}

TEST_F(Files, AReadExtendsOnlyTheVersionItSawAndOnlyPastHalfTheTtl) {
  EXPECT_TRUE(extends(49'999));
  EXPECT_FALSE(extends(50'000));
  EXPECT_FALSE(extends(200'000));
  EXPECT_FALSE(extends(0)) << "a permanent key";
  EXPECT_FALSE(extends(1, "", "id")) << "a key with a lease";
}

TEST_F(Files, ReadersAndBrowsersExtendNothing) {
  EXPECT_TRUE(extends(1, basic("writer")));
  EXPECT_FALSE(extends(1, basic("reader")));
  EXPECT_FALSE(extends(1, basic("writer") + "Sec-Fetch-Site: cross-site\r\n"));
  EXPECT_FALSE(extends(1, "User-Agent: Mozilla/5.0\r\n"));
}

TEST_F(Files, AResumedDownloadExtendsNothing) {
  EXPECT_FALSE(extends(1, "If-Match: \"7-9\"\r\n"));
  EXPECT_FALSE(extends(1, "If-Range: \"7-9\"\r\n"));
}

TEST_F(Files, ServeOneRange) {
  const std::string tag = ask("PUT", url, "0123456789", "Content-Type: text/html\r\n").header("etag");
  const auto get = [&](const std::string& headers) { return ask("GET", url, "", headers + "\r\n"); };
  const Response part = get("Range: bytes=2-4\r\nIf-Range: " + tag);
  EXPECT_EQ(part.status, 206);
  EXPECT_EQ(part.body, "234");
  EXPECT_EQ(part.header("content-range"), "bytes 2-4/10");
  EXPECT_EQ(part.header("etag"), tag);
  EXPECT_EQ(part.header("content-type"), "text/html");
  EXPECT_EQ(part.header("content-security-policy"), "sandbox");
  const Response beyond = get("Range: bytes=10-");
  EXPECT_EQ(beyond.status, 416);
  EXPECT_EQ(beyond.header("content-range"), "bytes */10");
  EXPECT_EQ(beyond.header("content-type"), "application/json");
  for (const std::string& other :
       std::vector<std::string>{"If-Range: \"1-1\"", "If-Range: W/" + tag, "Range: bytes=11-",
                                "If-Range: Sun, 27 Dec 2026 09:00:00 GMT"})
    EXPECT_EQ(get("Range: bytes=10-\r\n" + other).body, "0123456789") << other;
  EXPECT_EQ(get("Range: bytes=10-\r\nIf-None-Match: " + tag).status, 304);
  EXPECT_EQ(get("Range: bytes=2-4\r\nIf-Match: \"1-1\"").status, 412);
  const Response head = ask("HEAD", url, "", "Range: bytes=2-4\r\n");
  EXPECT_EQ(head.header("content-length"), "10");
  EXPECT_EQ(head.header("accept-ranges"), "bytes");
  EXPECT_EQ(ask("GET", "/v1/kv/" + key, "", "Range: bytes=2-4\r\n").body, "0123456789");
}

TEST_F(Files, AloneAcceptTheTokenAsAPassword) {
  secure(SecurityMode::require);
  EXPECT_EQ(https("PUT", url, basic("writer"), "Ada").status, 201);
  EXPECT_EQ(https("GET", url, basic("reader")).body, "Ada");
  EXPECT_EQ(https("PUT", url, basic("reader"), "Bob").status, 403);
  for (const std::string& wrong : {basic("nobody"), std::string("Authorization: Basic !\r\n"),
                                   "Authorization: Basic " + to_base64(token_of("writer")) + "\r\n"})
    EXPECT_EQ(https("GET", url, wrong).header("www-authenticate"), R"(Basic realm="distri-kv")") << wrong;
  for (const std::string& other : {"/v1/kv/" + key, "/delete?key=" + key})
    EXPECT_EQ(https("GET", other, basic("writer")).header("www-authenticate"), R"(Bearer realm="distri-kv")");
}

TEST_F(Files, RefuseAForbiddenKeyBeforeItsBody) {
  auto client = connect_tls();
  client.send("POST /v1/files/ttl=1h/other HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n" + basic("writer") +
              "\r\n");
  EXPECT_EQ(client.receive().status, 403);
}

TEST_F(Files, ABrowsersPasswordWritesNothingAndIsNotLentToOtherSites) {
  for (const char* method : {"POST", "PUT", "DELETE", "LOCK", "UNLOCK"}) {
    for (const char* page :
         {"Origin: https://evil.example\r\n", "Origin: null\r\n", "Sec-Fetch-Site: same-site\r\n"})
      EXPECT_EQ(https(method, url, basic("writer") + page).status, 403) << method << ' ' << page;
  }
  EXPECT_EQ(backend.operations(), 0U);
  EXPECT_EQ(https("POST", url, bearer("writer") + "Origin: https://app.example\r\n", "Ada").status, 201);
  const Response read = https("GET", url, basic("writer") + "Origin: https://evil.example\r\n");
  EXPECT_EQ(read.header("cross-origin-resource-policy"), "same-origin");
  EXPECT_EQ(read.header("access-control-allow-credentials"), "");
}

TEST_F(Files, InvalidLockRequestsAreRefused) {
  for (const std::string& body : std::vector<std::string>{"", "{", "[]", "7", R"({"ID":7})", R"({"ID":""})",
                                                          R"({"ID":")" + std::string(9'000, 'a') + "\"}"})
    EXPECT_EQ(ask("LOCK", url, body).status, 400) << body;
  const std::string info = R"({"ID":"a"})";
  EXPECT_EQ(ask("UNLOCK", url, "{}").status, 400);
  EXPECT_EQ(ask("LOCK", "/v1/files/a%7Db", info).status, 400);
  EXPECT_EQ(ask("LOCK", "/v1/files/" + std::string(237, 'k'), info).status, 400);
  EXPECT_EQ(ask("PUT", url + "?ID=a", "1", "If-Match: *\r\n").status, 400);
  EXPECT_EQ(backend.operations(), 0U);
}

TEST_F(Files, AWriteStartsOverIfItsLockChangesAfterItWasRead) {
  http::KeyRequest put;
  put.code = OpCode::put;
  put.owned->key = "state";
  const auto write = *http::FileLock::parse(std::move(put), {"POST", "", "", ""}, "mine");
  const auto continues_after = [&](std::vector<OperationResult> results) {
    rpc::Reply reply{0, std::move(results)};
    return write->prepare_next_attempt(reply);
  };
  OperationResult lock;
  lock.version = {Epoch{1}, Seq{5}};
  lock.value = R"({"ID":"mine"})";
  ASSERT_TRUE(continues_after({lock}));
  rpc::Request batch;
  write->fill(batch);
  EXPECT_TRUE(batch.atomic);
  ASSERT_EQ(batch.operations.size(), 2U);
  EXPECT_EQ(batch.operations[0].key, "state.lock{state}");
  EXPECT_EQ(batch.operations[0].condition, (Condition{Condition::Kind::version, lock.version}));
  ASSERT_TRUE(continues_after({OperationResult::failed(Errc::condition_failed, ""), aborted()}));
  rpc::Request read;
  write->fill(read);
  EXPECT_FALSE(read.atomic);
  lock.value = R"({"ID":"theirs"})";
  EXPECT_FALSE(continues_after({lock}));
}

}  // namespace
}  // namespace dkv::testing
