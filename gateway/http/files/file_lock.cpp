#include "gateway/http/files/file_lock.hpp"

#include <nlohmann/json.hpp>

#include "gateway/http/files/terraform.hpp"
#include "gateway/http/kv/json_check.hpp"
#include "topology/topology.hpp"

namespace dkv::http {

namespace {

/// The event loop parses a lock's JSON. Terraform's has seven fields and about 200 bytes.
constexpr std::size_t kMaxLockInfoBytes = std::size_t{8} << 10;
constexpr JsonLimits kLockInfoLimits{.depth = 8, .elements = 256};
constexpr std::string_view kLockInfix = ".lock{";
constexpr std::size_t kMaxLockedKeyBytes = (kMaxKeyBytes - kLockInfix.size() - 1) / 2;

/// Empty unless `info` is a JSON object with the string "ID".
std::string id_of_lock(std::string_view info) {
  if (info.size() > kMaxLockInfoBytes || check_json(info, kLockInfoLimits) != JsonVerdict::valid) return {};
  const auto json = nlohmann::json::parse(info, nullptr, false);
  const auto id = json.find("ID");
  return id != json.end() && id->is_string() ? id->get<std::string>() : "";
}

}  // namespace

Result<std::unique_ptr<FileLock>> FileLock::parse(KeyRequest write, const Request& request, std::string id) {
  const Fields& fields = request.fields;
  if (fields.if_match || fields.if_none_match || fields.idempotency_key) {
    return Error{Errc::bad_request,
                 "LOCK, UNLOCK and writes with ID do not accept If-Match, If-None-Match or Idempotency-Key"};
  }
  const bool is_write = request.method != "LOCK" && request.method != "UNLOCK";
  const std::string_view file = write.owned->key;
  const std::string key(is_write && saves_terraform_state(request) ? without_lock_suffix(file) : file);
  std::string lock_key = key + std::string(kLockInfix) + key + '}';
  if (key.size() > kMaxLockedKeyBytes || slot_of(lock_key) != slot_of(key)) {
    return Error{Errc::bad_request, "a key with a lock has at most " + std::to_string(kMaxLockedKeyBytes) +
                                        " bytes, and no braces except those of a {hash tag}"};
  }
  auto asked = std::make_unique<FileLock>(std::move(write));
  asked->bytes_ = std::make_shared<const Bytes>(Bytes{asked->owned, std::move(lock_key)});
  if (is_write) {
    asked->is_lock_elsewhere_ = key != file;
    asked->id_ = std::move(id);
  } else if (request.method == "UNLOCK" && request.body.empty()) {
    asked->action_ = Action::force_unlock;  // Terraform does not send the ID that its user has typed
  } else {
    asked->action_ = request.method == "LOCK" ? Action::lock : Action::unlock;
    asked->id_ = id_of_lock(request.body);
    if (asked->id_.empty())
      return Error{Errc::bad_request,
                   R"(the body must be a JSON object of at most 8 KiB, with a string "ID")"};
  }
  return asked;
}

rpc::Request FileLock::request() const {
  rpc::Request call = KeyRequest::request();
  if (unchanged_ && is_lock_elsewhere_) return call;
  call.owner = bytes_;
  Operation on_lock;
  on_lock.key = bytes_->lock_key;
  on_lock.condition = unchanged_.value_or(Condition{});
  if (!unchanged_) {
    on_lock.code = OpCode::get;
  } else if (action_ == Action::write) {
    on_lock.code = OpCode::touch;
    call.atomic = true;
  } else if (action_ == Action::lock) {
    on_lock.code = OpCode::put;
    on_lock.value = owned->value;
  } else {
    on_lock.code = OpCode::remove;
  }
  if (!call.atomic) call.operations.clear();
  call.operations.insert(call.operations.begin(), on_lock);
  return call;
}

bool FileLock::prepare_next_attempt(rpc::Reply& reply) {
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results == nullptr || results->empty()) return false;
  if (!unchanged_) return take_lock_record(results->front());
  if (results->front().code == Errc::condition_failed) {
    unchanged_.reset();
    return true;
  }
  // Keeps the file's result, unless the touch has failed.
  if (results->size() == 2)
    results->erase(results->begin() + (results->back().code == Errc::aborted ? 1 : 0));
  return false;
}

/// Returns whether a write follows. If not, `record` becomes the result. A repeated LOCK or UNLOCK succeeds,
/// because the answer to the first may have been lost.
bool FileLock::take_lock_record(OperationResult& record) {
  const bool is_hidden =
      is_lock_elsewhere_ && record.code == Errc::ok && (id_.empty() || id_of_lock(record.value) != id_);
  if (record.code == Errc::not_found || is_hidden) {
    if (action_ == Action::lock) {
      unchanged_ = Condition{Condition::Kind::missing};
    } else if (action_ == Action::write) {
      record = OperationResult::failed(Errc::condition_failed, "the key is not locked, so the ID is void");
    } else {
      record = {};
    }
  } else if (record.code == Errc::ok) {
    if (action_ != Action::force_unlock && (id_.empty() || id_of_lock(record.value) != id_)) {
      holder_ = record.value.substr(0, kMaxLockInfoBytes);
    } else if (action_ != Action::lock) {
      unchanged_ = Condition{Condition::Kind::version, record.version};
    }
  }
  return unchanged_.has_value();
}

Answer FileLock::finish(KeyApi& keys, rpc::Reply&& reply) const {
  if (holder_) return {423, "application/json", *holder_, {}};
  Answer answer = KeyRequest::finish(keys, std::move(reply));
  if (action_ == Action::write || answer.status >= 300) return answer;
  return {200, "", "", {}};  // Terraform accepts no other status
}

}  // namespace dkv::http
