// /v1/openapi.json against the server that it describes: what it says is what happens, and it leaves nothing
// out.
#include <gtest/gtest.h>
#include <nlohmann/json.hpp>
#include <set>

#include "gateway/server/http/routes.hpp"
#include "tests/gateway/server/http/secure_fixture.hpp"

namespace dkv::testing {
namespace {

using Json = nlohmann::json;

/// The errors that a node gives where the description has this status.
const std::map<std::string, Errc> kErrors = {
    {"404", Errc::not_found}, {"409", Errc::not_a_counter}, {"412", Errc::condition_failed},
    {"413", Errc::too_large}, {"422", Errc::reused},        {"429", Errc::overloaded},
    {"500", Errc::io_error},  {"503", Errc::unavailable},   {"504", Errc::unknown_outcome},
    {"507", Errc::disk_full}, {"410", Errc::lease_ended}};

class OpenApi : public SecureServerTest {
 protected:
  struct Question {
    std::string method;
    std::string target;
    std::string body;
    std::string fields;
  };

  OpenApi() { backend.status.ready = true; }

  /// In mode allow the node has users, and serves requests without a token as an open node does.
  Json start_and_read_description() {
    backend.topology.transactions = backend.topology.resilience = true;
    backend.topology.quotas = {{"ccache/", 10ULL << 30, false}};
    for (const bool evicts : {false, true})
      backend.status.quotas.push_back({"ccache/", 10ULL << 30, evicts, 7, 1, 0, true, true});
    secure(SecurityMode::allow);
    return Json::parse(ServerTest::ask("GET", "/v1/openapi.json").body);
  }

  /// `{"$ref": "#/a/b"}` stands for what is there.
  const Json& resolve(const Json& json) {
    const auto ref = json.find("$ref");
    return ref == json.end() ? json : resolve(doc.at(Json::json_pointer(ref->get<std::string>().substr(1))));
  }

  /// Empty, or where and how the value is not as the schema says. Of JSON Schema it knows what is used here.
  std::string mismatch(const Json& value, const Json& given) {
    const Json& schema = resolve(given);
    if (schema.contains("oneOf")) {
      const auto fits = [&](const Json& one) { return mismatch(value, one).empty(); };
      return std::ranges::count_if(schema["oneOf"], fits) == 1 ? "" : value.dump() + " fits no single schema";
    }
    const std::string type = schema.at("type");
    if (type == "string") return check_string(value, schema);
    if (type == "boolean") return value.is_boolean() ? "" : value.dump() + " is no boolean";
    if (type == "integer") {
      const bool fits =
          value.is_number_integer() && (!schema.contains("minimum") || value >= schema["minimum"]);
      return fits ? "" : value.dump() + " is no such integer";
    }
    if (type == "array") {
      if (!value.is_array()) return value.dump() + " is no array";
      for (const Json& one : value) {
        if (const auto wrong = mismatch(one, schema.at("items")); !wrong.empty()) return "[]: " + wrong;
      }
      return "";
    }
    return value.is_object() ? check_object(value, schema) : value.dump() + " is no object";
  }

  /// The operation's example: with the key, and with a value for each parameter that it must have.
  Question question(const std::string& path, const std::string& method, const std::string& of_key) {
    Question asked{upper(method), path, "", ""};
    const std::pair<std::string, std::string> names[] = {{"{key}", of_key},       {"{shard}", "delhi"},
                                                         {"{node}", "pune"},      {"{user}", "admin"},
                                                         {"{id}", "1-1-1-15000"}, {"{file}", "index.html"},
                                                         {"{prefix}", "ccache/"}, {"{folder}", "shop"}};
    for (const auto& [place, name] : names) {
      const auto at = asked.target.find(place);
      if (at != std::string::npos) asked.target.replace(at, place.size(), name);
    }
    if (is_of_a_queue(path)) adapt_to_queue(asked);
    for (const Json& one : parameters(path, method)) {
      if (one.at("in") != "query") continue;
      const std::string name = one.at("name");
      if (one.value("required", false) || is_needed_with_others(name))
        asked.target +=
            separator(asked.target) + name + "=" + (name == "key" ? of_key : text_of(one.at("example")));
    }
    if (path.ends_with("/touch")) asked.target += "?ttl=30s";  // it needs this or a lease
    if (path == "/v1/batch")
      asked.body = R"({"operations":[{"op":"put","key":")" + of_key + R"(","value":"v"}],"atomic":true})";
    if (asked.method == "PUT" && !is_of_the_layout(path) && !is_of_a_queue(path)) asked.body = "Ada";
    return asked;
  }

  /// Gives the queue a job to take, a delayed one and a dead one.
  void adapt_to_queue(Question& asked) {
    ServerTest::ask("POST", "/v1/queues/mail", "job");
    const std::string id = doc.at(Json::json_pointer("/components/parameters/DeadJobId/example"));
    ServerTest::ask("PUT", "/v1/kv/%7Bmail%7D.queue/dead/1790000000000000-" + id + "?forward=true", "job");
    const std::string delayed = doc.at(Json::json_pointer("/components/parameters/JobId/example"));
    ServerTest::ask("PUT", "/v1/kv/%7Bmail%7D.queue/later/9000000000000000-" + delayed + "?forward=true", "job");
    const bool needs_receipt = asked.target.ends_with("{receipt}");
    asked.target.erase(asked.target.find('{'));
    asked.target += needs_receipt ? ServerTest::ask("POST", "/v1/take/mail").header("x-receipt") : "mail";
    if (needs_receipt && asked.method == "POST") asked.target += "?hold=1s";  // it needs this or a delay
  }

  Response ask(const Question& asked) {
    const bool is_stream =
        asked.target.starts_with("/v1/watch") && asked.target.find("nonsense") == std::string::npos;
    return is_stream ? head_of(asked) : ServerTest::ask(asked.method, asked.target, asked.body, asked.fields);
  }

  /// Of an answer whose body does not end.
  Response head_of(const Question& asked) {
    auto client = connect();
    client.send(request(asked.method, asked.target));
    Response response;
    const auto first = client.line();
    if (first) response.status = std::atoi(first->substr(first->find(' ')).c_str());
    for (auto line = client.line(); line && !line->empty(); line = client.line()) {
      const std::size_t colon = line->find(": ");
      response.headers[lower(line->substr(0, colon))] = line->substr(colon + 2);
    }
    return response;
  }

  Json parameters(const std::string& path, const std::string& method) {
    Json all = Json::array();
    for (const Json& one : doc.at("paths").at(path).at(method).value("parameters", Json::array()))
      all.push_back(resolve(one));
    return all;
  }

  /// The fake backend neither waits nor reads prefixes.
  void add_wait(Question& asked, const std::string& time) {
    if (asked.method == "PUT") asked.fields = "If-None-Match: *\r\n";
    if (asked.target.starts_with("/v1/kv?"))
      backend.answers_all =
          OperationResult{Errc::ok, false, 0, {Epoch{1}, Seq{1}}, rpc::encode_items({}), 0, {}, {}};
    if (!time.empty()) asked.target += separator(asked.target) + "wait=" + time;
  }

  /// A slice ends without a read once another request has the prefix watched.
  Response end_slice(Question asked) {
    asked.target = "/v1/kv?prefix=" + asked.method;
    add_wait(asked, "");
    asked.fields = "If-None-Match: \"1-1\"\r\n";
    auto other = connect();
    other.send(request("GET", asked.target + "&wait=1h", "", asked.fields));
    WatchNews opened;
    opened.kind = WatchNews::Kind::opened;
    while (opened.watch == 0) {
      const WatchCommand command = backend.next_command();
      const auto* open = std::get_if<OpenWatch>(&command);
      if (open != nullptr && open->watch == 0) return {};  // no command has come
      if (open != nullptr && open->prefixes.contains(asked.method)) opened.watch = open->watch;
    }
    server().tell(opened);
    asked.target += "&wait=10ms&slice=true";
    Response response = ask(asked);
    while (response.status == 304) response = ask(asked);  // it has shared the read after the opening
    return response;
  }

  static bool is_of_the_layout(const std::string& path) {
    return path.starts_with("/v1/nodes/") || path.starts_with("/v1/copies/") || path == "/v1/keepers" ||
           path.starts_with("/v1/shards/") || path == "/v1/rebalance" || path.starts_with("/v1/users/") ||
           path.starts_with("/v1/drains/") || path.starts_with("/v1/heal") || path == "/v1/min-in-sync" ||
           path.starts_with("/v1/quotas") || path == "/v1/compression";
  }
  /// Some requests can do without, but not those with all other parameters.
  static bool is_needed_with_others(const std::string& name) {
    return name == "value" || name == "nodes" || name == "prefix" || name == "role" || name == "host";
  }
  static bool is_of_a_queue(const std::string& path) {
    return path.ends_with("{queue}") || path.ends_with("{receipt}");
  }
  static bool is_of_the_node(const std::string& path) {
    return is_of_the_layout(path) || is_of_a_queue(path) ||
           path == "/v1/kv" || path == "/v1/status" || path == "/v1/topology" ||
           path == "/v1/cluster" || path == "/v1/slow" || path == "/v1/top" || path == "/v1/usage" ||
           path.starts_with("/v1/failover/");
  }
  static std::string separator(const std::string& target) {
    return target.find('?') == std::string::npos ? "?" : "&";
  }
  static std::string text_of(const Json& example) {
    if (example.is_array()) return text_of(example.at(0));
    return example.is_string() ? example.get<std::string>() : example.dump();
  }
  static std::string upper(std::string text) {
    for (char& c : text) c = static_cast<char>(std::toupper(static_cast<unsigned char>(c)));
    return text;
  }
  static std::string lower(std::string text) {
    for (char& c : text) c = static_cast<char>(std::tolower(static_cast<unsigned char>(c)));
    return text;
  }

  /// Calls `look(path, method)` for all that is described.
  template <class Look>
  void for_each_operation(Look look) {
    for (const auto& [path, methods] : doc.at("paths").items()) {
      for (const auto& [method, operation] : methods.items()) {
        SCOPED_TRACE(method + " " + path);
        look(path, method);
      }
    }
  }

  void adapt_to_files(Question& asked, const std::string& status) {
    if (status == "201") asked.target += "-" + asked.method;
    if (status == "206" || status == "416")
      asked.fields = status == "206" ? "Range: bytes=1-\r\n" : "Range: bytes=9-\r\n";
    if (status == "400") asked.target += "&ttl=soon";
    if (status != "423") return;
    ServerTest::ask("LOCK", asked.target, R"({"ID":"lock-1"})");
    asked.target += "?ID=another";
  }

  /// Has the server answer with the status, whatever that takes.
  Response provoke(const std::string& path, const std::string& method, const std::string& status) {
    ServerTest::ask("PUT", "/v1/kv/" + key, "Ada");
    backend.answers_all.reset();
    backend.refuses_all.reset();
    auto asked = question(path, method, status == "307" ? foreign : status == "201" ? "new-" + key : key);
    if (status == "404" && path == "/v1/users/{user}") asked.target = "/v1/users/ghost";
    if (status == "201" && method == "put") asked.target = "/v1/kv/" + key_of_shard("delhi", "new");
    if (status == "204" && path == "/v1/take/{queue}") asked.target = "/v1/take/empty";
    if (path == "/v1/kv" && status == "204") return end_slice(asked);
    if (path == "/v1/kv" && (status == "304" || status == "413")) add_wait(asked, "0s");
    if (status == "304") asked.fields = "If-None-Match: " + ask(asked).header("etag") + "\r\n";
    if (status == "307" && path.starts_with("/v1/kv/"))
      asked.target += separator(asked.target) + "forward=false";
    if (status == "403") asked.fields = "Origin: https://elsewhere.example\r\n";
    if (status == "400") asked.target += separator(asked.target) + "nonsense=1";
    if (path == "/v1/stream" && status != "426") asked.fields += kUpgradeHeaders;
    if (path == "/v1/files/{key}") adapt_to_files(asked, status);
    if (const auto error = kErrors.find(status); error != kErrors.end()) {
      backend.answers_all = OperationResult::failed(error->second, "for a test");
      if (is_of_the_node(path)) backend.refuses_all = Error{error->second, "for a test"};
      backend.status.ready = false;
    }
    backend.hangs = status == "503";
    auto response = ask(asked);
    backend.hangs = false;
    backend.answers_all.reset();
    backend.refuses_all.reset();
    backend.status.ready = true;
    return response;
  }

  void expect_as_described(const Response& response, const Json& described, bool has_body) {
    const Json headers = described.value("headers", Json::object());
    for (const auto& [name, header] : headers.items()) {
      if (resolve(header).value("required", false)) {
        EXPECT_NE(response.header(lower(name)), "") << name;
      }
    }
    if (!has_body) {
      EXPECT_EQ(response.body, "");
      EXPECT_FALSE(described.contains("content"));
      return;
    }
    const Json content = described.value("content", Json::object());
    if (content.empty()) {
      EXPECT_EQ(response.body, "");
    }
    if (content.empty() || content.contains("*/*")) return;
    const std::string type = response.header("content-type");
    ASSERT_TRUE(content.contains(type)) << type;
    if (type == "application/json") {
      EXPECT_EQ(mismatch(Json::parse(response.body), content[type].at("schema")), "");
    }
  }

  const std::string key = key_of_shard("delhi");
  const std::string foreign = key_of_shard("mumbai");
  const Json doc = start_and_read_description();

 private:
  std::string check_string(const Json& value, const Json& schema) {
    if (!value.is_string()) return value.dump() + " is no string";
    const Json all = schema.value("enum", Json());
    const bool fits = all.is_null() || std::find(all.begin(), all.end(), value) != all.end();
    return fits ? "" : value.dump() + " is none of " + all.dump();
  }

  std::string check_object(const Json& value, const Json& schema) {
    for (const Json& name : schema.value("required", Json::array())) {
      if (!value.contains(name.get<std::string>())) return name.dump() + " is missing";
    }
    if (!schema.contains("properties")) return "";
    for (const auto& [name, field] : value.items()) {
      if (!schema["properties"].contains(name)) return name + " is not described";
      if (const auto wrong = mismatch(field, schema["properties"][name]); !wrong.empty())
        return name + ": " + wrong;
    }
    return "";
  }
};

TEST_F(OpenApi, NamesThisVersion) { EXPECT_EQ(doc.at("info").at("version"), DKV_VERSION); }

TEST_F(OpenApi, ListsEveryErrorCode) {
  for (int number = 1; name_of(static_cast<Errc>(number)) != "unknown_error"; ++number) {
    if (static_cast<Errc>(number) == Errc::repeat) continue;  // the gateway repeats a wait itself
    const Json error = {{"code", name_of(static_cast<Errc>(number))}, {"message", ""}};
    EXPECT_EQ(mismatch(error, doc.at("components").at("schemas").at("ErrorDetail")), "");
  }
}

// Generators of clients make a type of each, under this name.
TEST_F(OpenApi, NoParameterHasASchemasName) {
  const Json& components = doc.at("components");
  for (const auto& [name, parameter] : components.at("parameters").items())
    EXPECT_FALSE(components.at("schemas").contains(name)) << name;
}

TEST_F(OpenApi, DescribesEveryPathOfTheServerWithItsMethodsAndNoOther) {
  std::map<std::string, std::set<std::string>> described;  // by the path as the server knows it
  for (const auto& [path, methods] : doc.at("paths").items()) {
    for (const auto& [method, operation] : methods.items())
      described[path.substr(0, path.find('{'))].insert(upper(method));
  }
  std::set<std::string> known;
  for (const http::Route& route : http::routes()) {
    const std::string_view path = route.path;
    known.emplace(path);
    const std::string target = route.is_prefix() ? std::string(path) + "key" : std::string(path);
    const auto refused = ServerTest::ask("PATCH", target);
    EXPECT_EQ(refused.status, 405);
    std::set<std::string> allowed;
    std::istringstream words(refused.header("allow"));
    for (std::string word; words >> word;) allowed.insert(word.substr(0, word.find(',')));
    EXPECT_EQ(allowed.erase("OPTIONS"), 1u) << "which is described once, for all of them";
    for (const char* method : {"LOCK", "UNLOCK"}) allowed.erase(method);  // OpenAPI has no place for them
    EXPECT_EQ(allowed, described[std::string(path)]) << path;
    const auto asked = ServerTest::ask("OPTIONS", target);
    EXPECT_EQ(asked.status, 204);
    EXPECT_EQ(asked.header("allow"), refused.header("allow"));
  }
  for (const auto& [path, methods] : described) EXPECT_TRUE(known.contains(path)) << path;
}

TEST_F(OpenApi, DescribesEveryOperationOfTheTable) {
  Json names = Json::array();
  for (const OpCode code : all_operations()) {
    const OperationKind kind = kind_of(code);
    names.push_back(kind.name);
    if (kind.http_method.empty()) continue;
    const std::string path = "/v1/kv/{key}" + std::string(kind.http_suffix);
    const std::string method = lower(std::string(kind.http_method));
    SCOPED_TRACE("gateway/server/http/openapi.json must describe " + method + " " + path);
    ASSERT_TRUE(doc.at("paths").contains(path) && doc["paths"][path].contains(method));
    EXPECT_EQ(doc["paths"][path][method].contains("requestBody"), kind.takes_value);
    std::map<std::string, bool> expected = {{"forward", false}, {kind.writes ? "ack" : "read", false}};
    if (kind.takes_amount) expected["by"] = expected["min"] = expected["max"] = false;
    if (kind.takes_ttl) expected["ttl"] = false;
    if (kind.takes_ttl && !kind.takes_amount) expected["lease"] = false;
    if (code == OpCode::get || code == OpCode::put) expected["wait"] = false;
    if (code == OpCode::put) expected["waited"] = false;
    std::map<std::string, bool> is_required;
    for (const Json& one : parameters(path, method)) {
      if (one.at("in") == "query")
        is_required[one.at("name").get<std::string>()] = one.value("required", false);
    }
    EXPECT_EQ(is_required, expected);
  }
  names.insert(names.end(), {"add_job", "finish_job"});
  const Json& operation =
      resolve(doc.at(Json::json_pointer("/components/schemas/Batch/properties/operations/items")));
  EXPECT_EQ(operation.at("properties").at("op").at("enum"), names);
}

TEST_F(OpenApi, EveryDescribedAnswerIsGiven) {
  int answers = 0;
  for_each_operation([&](const std::string& path, const std::string& method) {
    for (const auto& [status, response] : doc["paths"][path][method].at("responses").items()) {
      if (status == "default") continue;
      SCOPED_TRACE(status);
      const auto answered = provoke(path, method, status);
      EXPECT_EQ(std::to_string(answered.status), status);
      expect_as_described(answered, resolve(response), method != "head");
      ++answers;
    }
  });
  std::printf("%d answers are as described\n", answers);
}

TEST_F(OpenApi, EveryErrorOfANodeIsDescribed) {
  for_each_operation([&](const std::string& path, const std::string& method) {
    const Json& responses = doc["paths"][path][method].at("responses");
    const bool is_read = method == "get" && path != "/set" && path != "/delete";
    for (const auto& [status, code] : kErrors) {
      const bool is_of_some_requests =
          status == "404" || status == "409" || status == "410" || status == "412" || status == "422";
      const bool is_of_writes = status == "504" || status == "507";
      if ((status == "413" || status == "507") && is_of_the_node(path)) continue;  // it stores no key
      if (is_of_some_requests || (is_of_writes && (is_read || method == "head"))) continue;
      if (provoke(path, method, status).status == std::stoi(status)) {
        EXPECT_TRUE(responses.contains(status)) << status;
      }
    }
  });
}

TEST_F(OpenApi, EveryDescribedParameterIsTaken) {
  for_each_operation([&](const std::string& path, const std::string& method) {
    for (const Json& one : parameters(path, method)) {
      if (one.at("in") != "query" || one.value("required", false)) continue;
      const std::string name = one.at("name");
      SCOPED_TRACE(name);
      ServerTest::ask("PUT", "/v1/kv/" + key, "Ada");
      if (name == "ID") ServerTest::ask("LOCK", "/v1/files/" + key, R"({"ID":"lock-1"})");
      auto asked = question(path, method, key);
      if (name == "lease" || name == "ttl") asked.target = asked.target.substr(0, asked.target.find("?ttl="));
      if (name == "hold" || name == "delay" || name == "snooze" || name == "dead")
        asked.target = asked.target.substr(0, asked.target.find('?'));
      if (name.starts_with("wait")) add_wait(asked, name == "waited" ? "1h" : "");
      if (name == "slice") add_wait(asked, "0s");
      if (!is_needed_with_others(name))
        asked.target += separator(asked.target) + name + "=" + text_of(one.at("example"));
      EXPECT_LT(ask(asked).status, 400);
      backend.answers_all.reset();
    }
  });
}

/// Generated clients send them.
TEST_F(OpenApi, AllDefaultsTogetherAreTaken) {
  for_each_operation([&](const std::string& path, const std::string& method) {
    std::string defaults;
    for (const Json& one : parameters(path, method)) {
      if (one.at("in") == "query" && one.at("schema").contains("default"))
        defaults += "&" + one.at("name").get<std::string>() + "=" + text_of(one.at("schema").at("default"));
    }
    if (defaults.empty()) return;
    auto asked = question(path, method, key);
    asked.target += separator(asked.target) + defaults;
    EXPECT_LT(ask(asked).status, 400) << asked.target;
    if (path != "/v1/kv" || method == "delete") return;
    add_wait(asked, "0s");
    EXPECT_EQ(ask(asked).status, 200) << asked.target;
  });
}

TEST_F(OpenApi, AnErrorAndWhatIsNotReadyAreAsDescribed) {
  const Json& schemas = doc.at("components").at("schemas");
  const auto lost = ServerTest::ask("GET", "/nowhere");
  EXPECT_EQ(lost.status, 404);
  EXPECT_EQ(mismatch(Json::parse(lost.body), schemas.at("Error")), "");
  backend.status.ready = true;
  backend.status.keepers.push_back({"delhi", true, 3});
  MemberStatus member;
  member.shard_name = "delhi";
  member.replicas.push_back({"mumbai", true, true, true, Seq{4}, 0, 7});
  member.damage = "page 7 is damaged";
  member.scrubbed_ms = 1234;
  backend.status.members.push_back(member);
  backend.status.disk = DiskHealth{3, true, 1000};
  EXPECT_EQ(mismatch(Json::parse(ServerTest::ask("GET", "/v1/status").body), schemas.at("NodeStatus")), "");
  backend.status.ready = false;
  EXPECT_EQ(mismatch(Json::parse(ServerTest::ask("GET", "/readyz").body), schemas.at("NotReady")), "");
  backend.page.items = {{"city", {Epoch{7}, Seq{1042}}, "Delhi", 30'000},
                        {"\xff", {Epoch{7}, Seq{1043}}, "\xff", 0}};
  backend.page.cursor = "next";
  EXPECT_EQ(mismatch(Json::parse(ServerTest::ask("GET", "/v1/kv").body), schemas.at("Page")), "");
  const std::string body =
      R"({"operations":[{"op":"get","key":"no"},{"op":"put","key":"k","value":"v"},{"op":"get","key":"k"}]})";
  EXPECT_EQ(
      mismatch(Json::parse(ServerTest::ask("POST", "/v1/batch", body).body), schemas.at("BatchResults")), "");
  EXPECT_EQ(mismatch(Json::parse(body), schemas.at("Batch")), "");
}

}  // namespace
}  // namespace dkv::testing
