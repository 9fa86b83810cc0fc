// Who may do what on a secure node.
#include "gateway/server/coordinator/authorized_backend.hpp"
#include "gateway/server/http/access/watch_cookie.hpp"
#include "gateway/server/http/routes.hpp"
#include "tests/gateway/server/http/secure_fixture.hpp"
#include "topology/plan/user_plan.hpp"

namespace dkv::testing {
namespace {

bool mentions(const std::string& text, std::string_view part) { return text.find(part) != std::string::npos; }

std::string batch_of(const std::string& operations) { return R"({"operations":[)" + operations + "]}"; }

class HttpAccess : public SecureServerTest {
 protected:
  /// A request, the weakest user who may send it, and the strongest who may not. No user: no token is needed.
  struct Case {
    std::string target;
    std::string right{};
    std::string too_weak{};
    std::string body{};
  };

  HttpAccess() {
    backend.status.ready = true;
    backend.status.quotas = {{"app/", 1024, false, 0, 0, 0, true, true}};
    options.allowed_origins = {"*"};
    set_user({"nobody"});
    set_user({"outsider", UserRole::monitor, {{"ap/", Access::write}, {"app/key/", Access::write}}});
    set_user({"reader", UserRole::user, {{"app/", Access::read}}});
    set_user({"writer", UserRole::user, {{"app/", Access::write}}});
    set_user({"owner", UserRole::user, {{"", Access::write}}});
    set_user({"monitor", UserRole::monitor});
    set_user({"operator", UserRole::monitor, {{"", Access::write}}});
  }

  static Case on_keys(bool writes, std::string target, std::string body = "") {
    return {std::move(target), writes ? "writer" : "reader", writes ? "reader" : "outsider", std::move(body)};
  }

  /// Written without a look at the route's rule. Empty for a route that nobody has thought about.
  std::vector<Case> cases_of(const http::Route& route, const std::string& method) const {
    const std::string path(route.path);
    if (path == "/v1/kv/" || path == "/v1/batch") return operation_cases(path, method);
    if (path == "/v1/files/") return {on_keys(method != "GET" && method != "HEAD", path + "ttl=1h/" + key)};
    if (path == "/get" || path == "/delete") return {on_keys(path != "/get", path + "?key=" + key)};
    if (path == "/set") return {on_keys(true, "/set?value=1&key=" + key)};
    if (path == "/v1/revoke-lease/" ||
        (path.starts_with("/v1/leases") && (method == "GET" || method == "HEAD")))
      return {{route.is_prefix() ? path + "1-1-1-15000" : path, "admin", "operator"}};
    if (path == "/v1/leases") return {{path + "?ttl=15s", "writer", "reader"}};
    if (path == "/v1/leases/") return {{path + "1-1-1-15000", "writer", "reader"}};
    if (path == "/v1/kv" || path == "/v1/watch") return {on_keys(method == "DELETE", path + "?prefix=app/")};
    if (path == "/v1/usage") return {on_keys(false, path + "?prefix=app/")};
    if (path == "/v1/jobs/") {
      const std::string by_id = path + "app/mail?id=5f0c6e2a9b1d4c7e8a3f2b10";
      if (method != "GET" && method != "HEAD") return {on_keys(true, by_id)};
      return {on_keys(false, path + "app/mail"), on_keys(false, by_id)};
    }
    if (path == "/v1/queues/" || path == "/v1/take/" || path == "/v1/dead/" || path == "/v1/paused/")
      return {on_keys(method != "GET" && method != "HEAD", path + "app/mail")};
    if (path == "/v1/receipts/") {
      const std::string receipt =
          "YXBwL21haWw.r.1790000000000000-5f0c6e2a9b1d4c7e8a3f2b10.1-1";  // of app/mail
      return {on_keys(true, path + receipt + (method == "POST" ? "?hold=1s" : ""))};
    }
    if (path == "/v1/quotas/")
      return {{path + (method == "PUT" ? "app/?size=1k" : "app/"), "admin", "operator"}};
    if (path == "/healthz" || path == "/readyz" || path.starts_with("/ui")) return {{path}};
    if (path == "/metrics" || path == "/v1/status" || path == "/v1/cluster" || path == "/v1/slow" ||
        path == "/v1/top" || path == "/metrics/queues")
      return {{path, "monitor", "owner"}};
    for (const char* shared : {"/", "/v1/topology", "/v1/openapi.json", "/v1/watch/cookie", "/v1/whoami",
                               "/v1/quotas", "/v1/stream"}) {
      if (path == shared) return {{path, "nobody"}};
    }
    for (const std::string target :
         {"/v1/nodes/pune", "/v1/copies/delhi/pune", "/v1/keepers", "/v1/shards/pune", "/v1/rebalance",
          "/v1/failover/delhi", "/v1/min-in-sync", "/v1/users", "/v1/users/nobody", "/v1/drains/pune",
          "/v1/heal", "/v1/heal/pause", "/v1/compression"}) {
      if (route.is_prefix() ? target.starts_with(path) : target == path)
        return {{target, "admin", "operator"}};
    }
    return {};
  }

  std::vector<Case> operation_cases(const std::string& path, const std::string& method) const {
    std::vector<Case> cases;
    for (const OpCode code : all_operations()) {
      const OperationKind kind = kind_of(code);
      if (path == "/v1/batch") {
        const std::string operation = R"({"op":")" + std::string(kind.name) + R"(","key":")" + key + '"' +
                                      (kind.takes_value ? R"(,"value":"1")" : "") +
                                      (code == OpCode::check ? R"(,"if_match":"*")" : "") +
                                      (kind.needs_ttl ? R"(,"ttl":"1s"})" : "}");
        cases.push_back(on_keys(kind.writes, path, batch_of(operation)));
      } else if (kind.http_method == (method == "HEAD" ? "GET" : method)) {
        cases.push_back(on_keys(
            kind.writes, path + key + std::string(kind.http_suffix) + (kind.needs_ttl ? "?ttl=1s" : "")));
      }
    }
    return cases;
  }

  void expect_rule(const std::string& method, const Case& one) {
    SCOPED_TRACE(method + ' ' + one.target + ' ' + one.body);
    const std::size_t operations = backend.operations();
    backend.last_control = {};
    set_user({"revoked", UserRole::admin});
    remove_user("revoked");
    auto client = connect_tls();
    const auto send = [&](const std::string& headers) {
      client.send(request(method, one.target, one.body, headers));
      return client.receive(method != "HEAD");
    };
    for (const std::string& headers : {std::string(), bearer("wrong"), bearer("revoked")}) {
      const Response response = send(headers);
      EXPECT_EQ(response.status, !one.right.empty() ? 401 : one.target == "/ui" ? 307 : 200) << headers;
      const char* scheme = one.target.starts_with("/v1/files/") ? "Basic" : "Bearer";
      EXPECT_EQ(response.header("www-authenticate").starts_with(scheme), !one.right.empty());
    }
    if (!one.too_weak.empty()) {
      EXPECT_EQ(send(bearer(one.too_weak)).status, 403);
    }
    EXPECT_EQ(backend.operations(), operations);
    EXPECT_EQ(backend.last_control, rpc::Control{});
    const int status = send(bearer(one.right)).status;
    EXPECT_TRUE(status >= 200 && status != 401 && status != 403 && status < 500) << status;
  }

  RawClient open_watch(const std::string& headers) {
    auto client = connect_tls();
    client.send(request("GET", "/v1/watch?prefix=app/", "", headers));
    EXPECT_EQ(client.receive().status, 200);
    EXPECT_TRUE(std::holds_alternative<OpenWatch>(backend.next_command()));
    return client;
  }

  static std::string cookie_header(const std::string& set_cookie) {
    return "Cookie: other=1; " + set_cookie.substr(0, set_cookie.find(';')) + "\r\n";
  }

  const std::string key = key_of_shard("delhi", "app/key");
  const std::string remote = "/v1/kv/" + key_of_shard("mumbai", "app/key");
};

TEST_F(HttpAccess, EveryRouteAndOperationHasItsRule) {
  for (const http::Route& route : http::routes()) {
    for (const std::string_view method : route.methods) {
      const auto cases = cases_of(route, std::string(method));
      EXPECT_FALSE(cases.empty()) << "say in cases_of() who may use " << method << ' ' << route.path;
      for (const Case& one : cases) expect_rule(std::string(method), one);
    }
  }
}

TEST_F(HttpAccess, WhatHasNoRouteNeedsATokenExceptAPreflight) {
  EXPECT_EQ(https("GET", "/nowhere").status, 401);
  EXPECT_EQ(https("GET", "/nowhere", bearer("nobody")).status, 404);
  EXPECT_EQ(https("POST", "/healthz").status, 401);
  EXPECT_EQ(https("GET", "/healthz", "", "body").status, 401);
  EXPECT_EQ(https("OPTIONS", "/v1/batch").status, 401);
  EXPECT_EQ(https("GET", "/", bearer("admin") + bearer("admin")).status, 401);
  EXPECT_EQ(https("GET", "/", "authorization: bearer  " + token_of("nobody") + "\r\n").status, 200);
  const std::string origin = "Origin: https://app.example\r\n";
  const auto preflight = https("OPTIONS", "/v1/batch", origin + "Access-Control-Request-Method: POST\r\n");
  EXPECT_EQ(preflight.status, 204);
  EXPECT_TRUE(mentions(preflight.header("access-control-allow-headers"), "Authorization"));
  EXPECT_EQ(https("GET", "/", origin).header("access-control-allow-origin"), "https://app.example");
}

TEST_F(HttpAccess, ARefusalComesBeforeTheBody) {
  const std::vector<std::tuple<std::string, std::string, std::string>> refusals = {
      {"PUT /v1/kv/app/a", "", "401 Unauthorized"},
      {"PUT /v1/kv/app/a", bearer("reader"), "403 Forbidden"},
      {"POST /v1/users/a", bearer("owner"), "403 Forbidden"}};
  for (const auto& [line, headers, status] : refusals) {
    for (const char* framing : {"Content-Length: 9", "Content-Length: 999999\r\nExpect: 100-continue",
                                "Transfer-Encoding: chunked"}) {
      auto client = connect_tls();
      client.send(std::string(line).append(" HTTP/1.1\r\nHost: a\r\n").append(headers).append(framing) +
                  "\r\n\r\n");
      EXPECT_EQ(client.line(), "HTTP/1.1 " + status) << line << framing;
    }
  }
  const std::string form = "Content-Type: application/x-www-form-urlencoded\r\n";
  EXPECT_EQ(https("POST", "/set", bearer("writer") + form, "key=other&value=1").status, 403);
}

TEST_F(HttpAccess, ARevocationReachesAnOpenConnectionEvenDuringABody) {
  auto client = connect_tls();
  client.send(request("PUT", "/v1/kv/" + key, "",
                      bearer("writer") + "Content-Length: 1\r\nExpect: 100-continue\r\n"));
  ASSERT_TRUE(client.receives_continue());
  remove_user("writer");
  client.send("1");
  EXPECT_EQ(client.receive().status, 401);
  for (const auto& [user, status] : {std::pair{"reader", 404}, {"nobody", 403}, {"wrong", 401}}) {
    client.send(request("GET", "/v1/kv/" + key, "", bearer(user)));
    EXPECT_EQ(client.receive().status, status);
  }
  EXPECT_TRUE(backend.records().empty());
}

TEST_F(HttpAccess, ARangeMustLieWithinOneGrant) {
  for (const char* method : {"GET", "DELETE"}) {
    for (const std::string query :
         {"prefix=ap", "start=app/", "start=app/&end=app1", "end=app0", "cursor=6170702f"})
      EXPECT_EQ(https(method, "/v1/kv?" + query, bearer("writer")).status, 403) << method << query;
    EXPECT_EQ(https(method, "/v1/kv?start=app/&end=app0", bearer("writer")).status, 200);
    EXPECT_EQ(https(method, "/v1/kv?prefix=app/&cursor=01", bearer("writer")).status, 200);
    EXPECT_EQ(range_of(backend.last_scan), (KeyRange{"app/", "app0"}));
  }
  for (const char* target : {"/v1/kv?count=true", "/v1/kv?delimiter=/", "/v1/watch?after=1:1-1"})
    EXPECT_EQ(https("GET", target, bearer("writer")).status, 403) << target;
}

TEST_F(HttpAccess, OneForbiddenOperationRefusesABatch) {
  const std::string body = batch_of(R"({"op":"put","key":"app/a","value":"1"},{"op":"get","key":"secret"})");
  EXPECT_EQ(https("POST", "/v1/batch", bearer("writer"), body).status, 403);
  EXPECT_EQ(backend.operations(), 0U);
}

TEST_F(HttpAccess, AnIdempotencyKeyIsScopedToItsUserOnce) {
  for (const std::string user : {"writer", "owner"}) {
    const auto scoped = scoped_client_id(std::make_shared<const User>(User{user}), OnceId::of("a").client_id);
    const std::string headers = bearer(user) + "Idempotency-Key: a\r\n";
    for (const std::string& path : {"/v1/kv/" + key, remote}) {
      https("PUT", path, headers, std::string(100'000, 'v'));
      EXPECT_EQ(backend.last().client_id, scoped);
    }
    https("POST", "/v1/batch", headers, batch_of(R"({"op":"delete","key":"app/a"})"));
    EXPECT_EQ(backend.last().client_id, scoped);
  }
}

TEST_F(HttpAccess, ForwardsUnlessTheClientAsksForARedirect) {
  EXPECT_EQ(https("PUT", remote, bearer("writer"), "1").status, 201);
  EXPECT_EQ(https("GET", remote + "?forward=false", bearer("writer")).header("location"),
            "https://127.0.0.3:8080" + remote + "?forward=false");
}

TEST_F(HttpAccess, ModeAllowServesBothSchemesAndChecksOnlyTokens) {
  secure(SecurityMode::allow);
  EXPECT_TRUE(ask("GET", remote + "?forward=false").header("location").starts_with("http://"));
  EXPECT_TRUE(https("GET", remote + "?forward=false").header("location").starts_with("https://"));
  EXPECT_EQ(https("PUT", remote, bearer("writer")).status, 201);
  EXPECT_EQ(https("PUT", remote, bearer("reader")).status, 403);
  EXPECT_EQ(ask("GET", remote, "", bearer("wrong")).status, 401);
  EXPECT_TRUE(mentions(ask("GET", "/v1/status").body, R"("mode": "allow")"));
}

TEST_F(HttpAccess, ANodeThatHasJustStartedRefusesAsUnavailable) {
  options.access->set_users(users, false);
  EXPECT_EQ(https("GET", remote, bearer("wrong")).status, 503);
  EXPECT_EQ(https("GET", remote, bearer("nobody")).status, 503);
  EXPECT_EQ(https("GET", remote, bearer("reader")).status, 404);
}

TEST_F(HttpAccess, AFirstAdminWhoMayHaveBeenReplacedListsNoQueues) {
  AccessControl& access = *options.access;
  access.set_users(users, false);
  for (const char* path : {"/v1/queues/", "/metrics/queues"})
    EXPECT_EQ(https("GET", path, bearer("monitor")).status, 503) << path;
  access.set_users(users, true);
  for (const char* path : {"/v1/queues/", "/metrics/queues"})
    EXPECT_EQ(https("GET", path, bearer("monitor")).status, 200) << path;

  access.set_users({}, false);
  const Caller replaced = *access.by_key(access.credentials()->first_admin.public_key);
  access.set_users(users, true);
  const auto page = AuthorizedBackend(backend, &access, replaced, "127.0.0.1").scan_for_queue_counts({});
  ASSERT_FALSE(page);
  EXPECT_EQ(page.error().code, Errc::unavailable);
}

TEST_F(HttpAccess, TheFirstAdminIsNotRefusedForGoodAsTheUsersBecomeCurrent) {
  AccessControl& access = *options.access;
  const std::string public_key = access.credentials()->first_admin.public_key;
  const auto list_users_as = [&](const Caller& caller) {
    return AuthorizedBackend(backend, &access, caller, "127.0.0.1").users();
  };
  access.set_users({}, false);
  const Caller early = *access.by_key(public_key);
  access.set_users({}, true);
  const auto refused = list_users_as(early);
  ASSERT_FALSE(refused);
  EXPECT_EQ(refused.error().code, Errc::unavailable);
  EXPECT_TRUE(list_users_as(*access.by_key(public_key)));
}

TEST_F(HttpAccess, AWaitFromBeforeTheUsersWereCurrentIsJudgedByThePresentOnes) {
  options.access->set_users(users, false);
  const Caller early = *options.access->by_token(token_of("reader"));
  const AuthorizedBackend waiting(backend, options.access.get(), early, "127.0.0.1");
  Operation get{};
  get.code = OpCode::get;
  get.key = key;
  set_user({"reader"});
  EXPECT_EQ(waiting.admit_again(get).error().code, Errc::forbidden);
  remove_user("reader");
  EXPECT_EQ(waiting.admit_again(get).error().code, Errc::unauthenticated);
}

TEST_F(HttpAccess, ReadinessNamesNothingExceptToAMonitor) {
  backend.status.node = "delhi";
  backend.status.ready = false;
  for (const std::string& headers : {std::string(), bearer("owner"), bearer("monitor")}) {
    const auto response = https("GET", "/readyz", headers);
    EXPECT_EQ(response.status, 503);
    EXPECT_EQ(mentions(response.body, "delhi"), headers == bearer("monitor"));
  }
}

TEST_F(HttpAccess, RefusalsAndCommandsAreLoggedWithoutTokens) {
  https("GET", "/", bearer("wrong"));
  https("GET", "/metrics", bearer("reader"));
  https("DELETE", "/v1/nodes/pune", bearer("admin"));
  const std::string log = audit_log();
  EXPECT_TRUE(mentions(log, "refused 127.0.0.1 on the http port: the token is wrong")) << log;
  EXPECT_TRUE(mentions(log, "user reader does not have the role monitor")) << log;
  EXPECT_TRUE(mentions(log, "user admin at 127.0.0.1 sent: node remove \"pune\"")) << log;
  EXPECT_FALSE(mentions(log, token_of("")));
}

TEST_F(HttpAccess, AWatchEndsWithAnErrorWhenItsUserLosesTheRight) {
  auto narrowed = open_watch(bearer("reader"));
  auto removed = open_watch(bearer("writer"));
  auto kept = open_watch(bearer("owner"));
  set_user({"reader", UserRole::user, {{"app/a", Access::read}}});
  remove_user("writer");
  EXPECT_TRUE(narrowed.receive_all().starts_with("event: error\ndata: {\"error\":{\"code\":\"forbidden\""));
  EXPECT_TRUE(mentions(removed.receive_all(), "unauthenticated"));
  WatchNews news;
  news.watch = 3;
  news.kind = WatchNews::Kind::opened;
  server().tell(news);
  EXPECT_EQ(kept.line("\n"), "event: open");
}

TEST_F(HttpAccess, EachPrefixOfAWatchNeedsAGrant) {
  const std::string both = "/v1/watch?prefix=app/&prefix=web/&initial=true";
  EXPECT_EQ(https("GET", both, bearer("reader")).status, 403);
  set_user({"reader", UserRole::user, {{"app/", Access::read}, {"web/", Access::read}}});
  auto client = connect_tls();
  client.send(request("GET", both, "", bearer("reader")));
  EXPECT_EQ(client.receive().status, 200);
  set_user({"reader", UserRole::user, {{"app/", Access::read}}});
  EXPECT_TRUE(mentions(client.receive_all(), "forbidden"));
}

TEST_F(HttpAccess, TheCookieOpensOnlyWatchesAndOnlyForThePageThatAsked) {
  const std::string page = "Origin: https://app.example\r\n";
  const std::string set = https("POST", "/v1/watch/cookie", page + bearer("reader")).header("set-cookie");
  EXPECT_TRUE(mentions(set, "; Path=/v1/watch; Secure; HttpOnly"));
  EXPECT_FALSE(mentions(set, token_of("reader")));
  const std::string cookie = cookie_header(set);
  const std::string watch = "/v1/watch?prefix=app/";
  EXPECT_EQ(https("GET", watch, page + cookie).header("access-control-allow-credentials"), "true");
  EXPECT_EQ(https("GET", watch, page + cookie).status, 200);
  EXPECT_EQ(https("GET", "/v1/watch", page + cookie).status, 403);
  EXPECT_EQ(https("GET", "/v1/kv/" + key, page + cookie).status, 401);
  EXPECT_EQ(https("POST", "/v1/watch/cookie", page + cookie).status, 401);
  EXPECT_EQ(https("GET", watch, "Origin: https://other.example\r\n" + cookie).status, 401);
  EXPECT_EQ(https("POST", "/v1/watch/cookie", "Origin: null\r\n" + bearer("reader")).status, 403);

  const std::string own =
      cookie_header(https("POST", "/v1/watch/cookie", bearer("reader")).header("set-cookie"));
  EXPECT_EQ(https("GET", watch, own).status, 200);
  EXPECT_EQ(https("GET", watch, own + "Sec-Fetch-Site: cross-site\r\n").status, 401);
  const std::string renamed = own.substr(0, own.rfind('=')) + cookie.substr(cookie.rfind('='));
  EXPECT_EQ(https("GET", watch, renamed).status, 401);
  remove_user("reader");
  EXPECT_EQ(https("GET", watch, own).status, 401);
}

TEST_F(HttpAccess, AnExpiredOrAlteredCookieIsRefused) {
  const auto now = std::chrono::system_clock::now();
  const auto made_at = [&](auto time) {
    return cookie_header(http::watch_cookie(*options.access, users.front(), {}, time));
  };
  const std::string valid = made_at(now);
  EXPECT_EQ(https("GET", "/v1/watch", valid).status, 200);
  const std::string name = valid.substr(0, valid.rfind('=') + 1);
  for (const std::string& cookie : {made_at(now - http::kWatchCookieLifetime), name + "\r\n", name + "..\r\n",
                                    std::string(valid).insert(valid.find('.') + 1, "9")})
    EXPECT_EQ(https("GET", "/v1/watch", cookie).status, 401) << cookie;
}

// ---- /v1/users

class HttpUsers : public HttpAccess {
 protected:
  Response post(const std::string& rest, const std::string& body = "") {
    return https("POST", "/v1/users/" + rest, bearer("admin"), body);
  }
  static std::string token_in(const Response& response) {
    const std::size_t at = response.body.find("dkv_");
    return at == std::string::npos ? "" : response.body.substr(at, response.body.find('"', at) - at);
  }
  const User& sent() const { return backend.last_control.user; }
};

TEST_F(HttpUsers, CommandsCarryTheRightsAndOnlyAHashOfTheToken) {
  const auto added = post("shop?write=a%2Fb&read=c&read=d&role=monitor");
  EXPECT_EQ(added.status, 201);
  User expected{
      "shop", UserRole::monitor, {{"c", Access::read}, {"d", Access::read}, {"a/b", Access::write}}};
  set_token(expected, token_in(added));
  EXPECT_EQ(sent(), expected);
  const std::string rotated = token_in(post("shop/rotate"));
  EXPECT_EQ(backend.last_control.action, rpc::ControlAction::rotate_token);
  EXPECT_EQ(sent().token_hash, hash_token(rotated));
  EXPECT_EQ(post("shop/grant?write-all=true").status, 200);
  EXPECT_EQ(sent(), (User{"shop", UserRole::user, {{"", Access::write}}}));
  EXPECT_EQ(post("shop/revoke?prefix=c&role=admin").status, 200);
  EXPECT_EQ(backend.last_control.action, rpc::ControlAction::revoke);
  EXPECT_EQ(sent(), (User{"shop", UserRole::admin, {{"c"}}}));
}

TEST_F(HttpUsers, MistakesChangeNothing) {
  for (const char* rest : {"a?write=", "a?write-all=", "a?role=root", "a?role=admin&role=monitor", "a/grant",
                           "a/revoke?read=c", "a/rotate?role=admin", "a/promote"})
    EXPECT_EQ(post(rest).status, 400) << rest;
  EXPECT_EQ(post("a", "write=a/form/that/could/pass/for/a/token").status, 400);
  EXPECT_EQ(https("DELETE", "/v1/users/reader/grant?read=a", bearer("admin")).status, 400);
  EXPECT_EQ(backend.last_control, rpc::Control{});
}

TEST_F(HttpUsers, TheTokenSurvivesAnUnknownOutcome) {
  backend.refuses_all = Error{Errc::unknown_outcome, "not confirmed"};
  const auto unknown = post("shop");
  EXPECT_EQ(unknown.status, 504);
  backend.refuses_all.reset();
  EXPECT_EQ(post("shop", token_in(unknown) + "\n").status, 201);
  EXPECT_EQ(sent().token_hash, hash_token(token_in(unknown)));
}

TEST_F(HttpUsers, AreListedWithoutHashesAndAMissingOneIs404) {
  const std::string reader =
      R"({"name":"reader","role":"user","grants":[{"prefix":"app/","access":"read"}]})";
  EXPECT_EQ(https("GET", "/v1/users/reader", bearer("admin")).body, reader + "\n");
  EXPECT_TRUE(mentions(https("GET", "/v1/users", bearer("admin")).body, reader));
  EXPECT_EQ(https("GET", "/v1/users/ghost", bearer("admin")).status, 404);
  EXPECT_EQ(https("DELETE", "/v1/users/ghost", bearer("admin")).status, 404);
  post("ghost/rotate");
  backend.refuses_all = next_user_step(two_shards(), backend.last_control, users.front()).error();
  EXPECT_EQ(post("ghost/rotate").status, 404);
}

}  // namespace
}  // namespace dkv::testing
