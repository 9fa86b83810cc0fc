#include "gateway/server/http/files/file_lock.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <utility>

#include "gateway/server/http/files/terraform.hpp"
#include "gateway/server/http/kv/json_check.hpp"
#include "gateway/text/file_lock_keys.hpp"
#include "messages/compat.hpp"
#include "topology/topology.hpp"

namespace dkv::http {

namespace {

constexpr std::size_t kMaxLockedKeyBytes = (kMaxKeyBytes - kFileLockInfix.size() - 1) / 2;
/// Longer than Terraform repeats an unlock whose answer it has lost.
constexpr Ttl kEndedLinkTtl{Ttl::Kind::limited, 600'000};

/// Empty unless `info` is a JSON object with the string "ID".
std::string id_of_lock(std::string_view info) {
  if (info.size() > kMaxLockInfoBytes || check_json(info, kLockInfoLimits) != JsonVerdict::valid) return {};
  const auto json = nlohmann::json::parse(info, nullptr, false);
  const auto id = json.find("ID");
  return id != json.end() && id->is_string() ? id->get<std::string>() : "";
}

/// A user's links are under its first write grant, because a lock and its state may have different ones.
std::string link_prefix_of(const Caller& caller) {
  std::string prefix;
  if (caller) {
    const auto grant = std::ranges::find(caller->grants, Access::write, &Grant::access);
    if (grant != caller->grants.end()) prefix = grant->prefix;
  }
  return prefix.append(kFileLockLinkInfix);
}

OperationResult not_locked() {
  return OperationResult::failed(Errc::condition_failed, "the key is not locked, so the ID is void");
}

bool can_be_locked(const std::string& key) {
  return key.size() <= kMaxLockedKeyBytes && slot_of(file_lock_key(key)) == slot_of(key);
}

}  // namespace

bool FileLock::can_lock(const std::string& key, std::string_view description) {
  return can_be_locked(key) && !id_of_lock(description).empty();
}

Result<std::unique_ptr<FileLock>> FileLock::parse(KeyRequest write, const Request& request, std::string id) {
  const Fields& fields = request.fields;
  if (fields.if_match || fields.if_none_match || fields.idempotency_key) {
    return Error{Errc::bad_request,
                 "LOCK, UNLOCK and writes with ID do not accept If-Match, If-None-Match or Idempotency-Key"};
  }
  const bool is_write = request.method != "LOCK" && request.method != "UNLOCK";
  const std::string key = write.owned->key;
  auto asked = std::make_unique<FileLock>(std::move(write));
  asked->outlives_client = true;  // prepare_next_attempt() decides
  asked->link_prefix_ = link_prefix_of(request.caller);
  asked->is_terraform_ =
      is_write ? request.terraform == TerraformAction::save
               : has_terraform_headers(request) &&
                     (has_terraform_agent(request) || request.terraform != TerraformAction::none);
  asked->is_holder_ = asked->is_terraform_ && request.terraform == TerraformAction::unlock;
  if (is_write) {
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
  asked->set_keys(file_lock_key(key));
  if (can_be_locked(key)) return asked;
  if (request.terraform != TerraformAction::save || asked->bytes_->link_key.empty()) {
    return Error{Errc::bad_request, "a key with a lock has at most " + std::to_string(kMaxLockedKeyBytes) +
                                        " bytes, and no braces except those of a {hash tag}"};
  }
  asked->step_ = Step::read_link;  // its lock must be elsewhere
  return asked;
}

void FileLock::set_keys(std::string lock_key) {
  const bool has_link = !id_.empty() && link_prefix_.size() + id_.size() <= kMaxKeyBytes;
  bytes_ =
      std::make_shared<const Bytes>(Bytes{owned, std::move(lock_key), has_link ? link_prefix_ + id_ : ""});
}

void FileLock::fill(rpc::Request& request) const {
  KeyRequest::fill(request);
  request.operations.front().uses_quota_reserve = uses_quota_reserve_;
  if (step_ == Step::upload || (step_ == Step::write && is_lock_elsewhere_)) return;
  request.owner = bytes_;
  request.atomic = step_ == Step::write && action_ == Action::write;
  if (!request.atomic) request.operations.clear();
  request.operations.insert(request.operations.begin(), step_operation());
}

Operation FileLock::step_operation() const {
  switch (step_) {
    case Step::read_file:
      return {OpCode::get, owned->key, {}};
    case Step::read_lock:
      return {OpCode::get, bytes_->lock_key, {}};
    case Step::read_link:
      return {OpCode::get, bytes_->link_key, {}};
    case Step::write_link: {
      Operation put{OpCode::put, bytes_->link_key, bytes_->lock_key};
      put.uses_quota_reserve = uses_quota_reserve_;
      return put;
    }
    case Step::remove_link:
      return {OpCode::remove, bytes_->link_key, {}};
    case Step::expire_link: {
      Operation touch{OpCode::touch, bytes_->link_key, {}};
      touch.ttl = kEndedLinkTtl;
      return touch;
    }
    case Step::upload:
    case Step::write:
      break;
  }
  Operation write{action_ == Action::write ? OpCode::touch : OpCode::remove, bytes_->lock_key, {}};
  if (action_ == Action::lock) write = {OpCode::put, bytes_->lock_key, owned->value};
  write.condition = unchanged_;
  return write;
}

bool FileLock::prepare_next_attempt(rpc::Reply& reply) {
  // A link without its lock allows nothing, so a failure to end it is not reported.
  if (step_ == Step::remove_link || has_unlocked_) reply.body = std::vector{refusal_};
  auto* results = std::get_if<std::vector<OperationResult>>(&reply.body);
  if (results == nullptr || results->empty()) return false;
  OperationResult& first = results->front();
  std::optional<Step> next;
  if (step_ == Step::read_file) {
    next = after_file_read(first);
  } else if (step_ == Step::read_lock) {
    next = after_read(first);
  } else if (step_ == Step::read_link) {
    next = after_link_read(first);
  } else if (step_ == Step::write) {
    next = after_write(*results);
  } else if (step_ == Step::write_link && first.code == Errc::ok) {
    has_written_link_ = true;
    next = Step::write;
  } else if (step_ == Step::write_link && compat::is_quota_refusal(first.code, first.message)) {
    // The link may lie under another application's prefix. Only the lock's own quota decides.
    if (!std::exchange(uses_quota_reserve_, true)) next = Step::write_link;
  } else if (step_ == Step::expire_link && first.code == Errc::not_found) {
    // Terraform may mean a lock by this request, and would take a success for that.
    first = OperationResult::failed(Errc::condition_failed,
                                    "no lock has had this ID; lock_method must not be UNLOCK or DELETE");
  }
  if (!next) return false;
  step_ = *next;
  if (!has_client_left || (action_ == Action::unlock && step_ != Step::upload) || step_ == Step::remove_link)
    return true;
  reply.body = Error{Errc::unavailable, "the client has closed its connection, so nothing was changed"};
  return false;
}

std::optional<FileLock::Step> FileLock::after_file_read(const OperationResult& file) const {
  if (file.code != Errc::ok && file.code != Errc::not_found) return std::nullopt;
  const bool is_state = file.code == Errc::ok ? is_terraform_state(file.value) : missing_is_state_;
  return is_state ? Step::read_lock : Step::upload;
}

/// A repeated LOCK or UNLOCK succeeds, because the answer to the first may have been lost.
std::optional<FileLock::Step> FileLock::after_read(OperationResult& record) {
  const bool is_locked = record.code == Errc::ok;
  if (!is_locked && record.code != Errc::not_found) return std::nullopt;
  if (is_locked && (action_ == Action::force_unlock || (!id_.empty() && id_of_lock(record.value) == id_))) {
    unchanged_ = {Condition::Kind::version, record.version};
    if (action_ != Action::lock) return Step::write;
    return std::nullopt;
  }
  if (is_locked && !is_lock_elsewhere_) {
    holder_ = record.value.substr(0, kMaxLockInfoBytes);
    if (has_written_link_) return Step::remove_link;
    return std::nullopt;
  }
  const bool uses_link = is_terraform_ && !bytes_->link_key.empty() && !is_lock_elsewhere_;
  if (action_ == Action::lock) {
    unchanged_ = {Condition::Kind::missing};
    return uses_link ? Step::write_link : Step::write;
  }
  if (uses_link && action_ == Action::write) return Step::read_link;
  if (uses_link && is_holder_) return Step::expire_link;
  record = action_ == Action::write ? not_locked() : OperationResult{};
  return std::nullopt;
}

std::optional<FileLock::Step> FileLock::after_link_read(OperationResult& link) {
  if (link.code != Errc::ok && link.code != Errc::not_found) return std::nullopt;
  is_lock_elsewhere_ = true;
  if (link.code == Errc::not_found) return Step::write;  // another server has the lock
  set_keys(std::move(link.value));
  return Step::read_lock;
}

std::optional<FileLock::Step> FileLock::after_write(std::vector<OperationResult>& results) {
  if (results.front().code == Errc::condition_failed) return Step::read_lock;
  if (compat::is_quota_refusal(results.back().code, results.back().message)) {
    // Older nodes cannot read the request for the reserve, and have no quotas.
    if (action_ == Action::write && unchanged_.kind == Condition::Kind::version &&
        !std::exchange(uses_quota_reserve_, true))
      return Step::write;
    if (has_written_link_) {
      refusal_ = results.back();
      return Step::remove_link;
    }
  }
  // Keeps the file's result, unless the touch has failed.
  if (results.size() == 2) results.erase(results.begin() + (results.back().code == Errc::aborted ? 1 : 0));
  if (!is_holder_ || results.front().code != Errc::ok || bytes_->link_key.empty()) return std::nullopt;
  has_unlocked_ = true;
  return Step::expire_link;
}

Answer FileLock::finish(KeyApi& keys, rpc::Reply& reply) const {
  if (holder_) return {423, "application/json", *holder_, {}};
  Answer answer = KeyRequest::finish(keys, reply);
  if (action_ == Action::write || step_ == Step::upload || answer.status >= 300) return answer;
  return {200, "", "", {}};  // Terraform accepts no other status
}

}  // namespace dkv::http
