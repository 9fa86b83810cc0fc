// The lines of driver.cpp for leases, locks and waits. Keys and values are in base64, and an etag or a
// timeout may be missing.
//
//   {"lease": TTL_MS} -> {"handle", "id"}        {"alive": HANDLE} -> {"alive"}    {"revoke": HANDLE} -> {}
//   {"lock": {"key_b64", "value_b64", "ttl_ms", "timeout_ms"}} -> {"handle", "etag"}
//   {"held": HANDLE} -> {"held"}                 {"release": HANDLE} -> {"released"}
//   {"told": HANDLE} -> {"told"}                 {"update": {"handle", "value_b64"}} -> {"etag"}
//   {"fenced_put": {"handle", "key_b64", "value_b64"}} -> {}
//   {"wait": {"key_b64", "etag", "timeout_ms"}} -> {"value_b64", "etag", "lease"}
//   {"wait_prefix": {"prefix_b64", "etag", "timeout_ms"}} -> {"items", "etag"}
#pragma once

#include <deque>
#include <nlohmann/json.hpp>

#include "gateway/client/client.hpp"
#include "messages/codec/base64.hpp"

namespace dkv {

class CoordinationDriver {
 public:
  using Json = nlohmann::json;

  explicit CoordinationDriver(Client& client) : client_(client) {}

  /// Null if the line has none of these verbs.
  Result<Json> answer(const Json& line) {
    if (!line.is_object() || line.size() != 1) return Json();
    const std::string& verb = line.begin().key();
    const Json& given = line.front();
    if (verb == "lease") return lease(Milliseconds(given.get<std::int64_t>()));
    if (verb == "alive") return Json{{"alive", leases_.at(given).alive()}};
    if (verb == "revoke") {
      const auto revoked = leases_.at(given).revoke();
      return revoked ? Result<Json>(Json::object()) : revoked.error();
    }
    if (verb == "lock") return lock(given);
    if (verb == "held") return Json{{"held", locks_.at(given).held()}};
    if (verb == "told") return Json{{"told", locks_.at(given).stop_token().stop_requested()}};
    if (verb == "update") return update(given);
    if (verb == "release") {
      const auto released = locks_.at(given).release();
      if (!released && released.error().code != Errc::condition_failed) return released.error();
      return Json{{"released", released.has_value()}};
    }
    if (verb == "fenced_put") return fenced_put(given);
    if (verb == "wait") return wait(given);
    return verb == "wait_prefix" ? wait_prefix(given) : Json();
  }

 private:
  using Milliseconds = std::chrono::milliseconds;

  static std::string bytes(const Json& given, const char* name) {
    return from_base64(given.at(name).get<std::string>()).value();
  }
  static Position etag(const Json& given) {
    return parse_position(given.value("etag", "")).value_or(Position{});
  }
  static Milliseconds timeout(const Json& given) {
    return Milliseconds(given.value("timeout_ms", Milliseconds::max().count()));
  }

  Result<Json> lease(Milliseconds ttl) {
    auto made = client_.lease(ttl);
    if (!made) return made.error();
    leases_.push_back(std::move(*made));
    return Json{{"handle", leases_.size() - 1}, {"id", to_string(leases_.back().id())}};
  }

  Result<Json> lock(const Json& given) {
    const Milliseconds ttl(given.at("ttl_ms").get<std::int64_t>());
    auto taken = client_.lock(bytes(given, "key_b64"), {bytes(given, "value_b64"), ttl, timeout(given)});
    if (!taken) return taken.error();
    locks_.push_back(std::move(*taken));
    return Json{{"handle", locks_.size() - 1}, {"etag", to_string(locks_.back().token())}};
  }

  Result<Json> update(const Json& given) {
    Lock& updated = locks_.at(given.at("handle"));
    if (const auto done = updated.update(bytes(given, "value_b64")); !done) return done.error();
    return Json{{"etag", to_string(updated.token())}};
  }

  Result<Json> fenced_put(const Json& given) {
    const std::string key = bytes(given, "key_b64");
    const std::string value = bytes(given, "value_b64");
    const std::vector<Operation> batch{locks_.at(given.at("handle")).check(), {OpCode::put, key, value}};
    for (const OperationResult& result : client_.execute_atomically(batch)) {
      if (result.code != Errc::ok && result.code != Errc::aborted) return Error{result.code, result.message};
    }
    return Json::object();
  }

  Result<Json> wait(const Json& given) {
    const auto record = client_.wait(bytes(given, "key_b64"), etag(given), timeout(given));
    if (!record) return record.error();
    Json found{{"value_b64", to_base64(record->value)}, {"etag", to_string(record->version)}};
    if (record->lease) found["lease"] = to_string(record->lease);
    return found;
  }

  Result<Json> wait_prefix(const Json& given) {
    const auto state = client_.wait_prefix(bytes(given, "prefix_b64"), etag(given), timeout(given));
    if (!state) return state.error();
    Json items = Json::array();
    for (const rpc::ScanItem& item : state->items) {
      items.push_back({{"key_b64", to_base64(item.key)},
                       {"value_b64", to_base64(item.value)},
                       {"etag", to_string(item.version)}});
      if (item.ttl_ms != 0) items.back()["ttl_ms"] = item.ttl_ms;
      if (!item.content_type.empty()) items.back()["content_type"] = item.content_type;
    }
    return Json{{"items", items}, {"etag", to_string(state->etag)}};
  }

  Client& client_;
  std::deque<Lease> leases_;
  std::deque<Lock> locks_;
};

}  // namespace dkv
