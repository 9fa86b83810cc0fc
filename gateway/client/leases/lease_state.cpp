#include "gateway/client/leases/lease_state.hpp"

#include <algorithm>
#include <ctime>
#include <unistd.h>

namespace dkv::client {

namespace {

/// L3: the rest of the TTL allows for clocks that differ in speed, or shift in a failover.
constexpr int kTrustedPercent = 60;

/// Repeating the request does not help after these.
bool refuses_holder(Errc code) {
  return code == Errc::lease_ended || code == Errc::forbidden || code == Errc::unauthenticated ||
         code == Errc::bad_request || code == Errc::wrong_version;
}

}  // namespace

std::chrono::nanoseconds boot_time() {
  timespec now{};
  ::clock_gettime(CLOCK_BOOTTIME, &now);
  return std::chrono::seconds(now.tv_sec) + std::chrono::nanoseconds(now.tv_nsec);
}

LeaseState::LeaseState(LeaseId id, std::chrono::nanoseconds sent_at)
    : id_(id), record_key_(lease_key(id)), process_(::getpid()), renewed_at_(sent_at) {}

bool LeaseState::is_inherited() const { return ::getpid() != process_; }

bool LeaseState::alive() const {
  const auto now = boot_time();  // first, so that a pause of this thread does not look like a gap
  const auto trusted = std::chrono::milliseconds(id_.ttl_ms) * kTrustedPercent / 100;
  return !has_ended_ && now < renewed_at() + trusted && !is_inherited();
}

void LeaseState::on_renewal(const OperationResult& result, std::chrono::nanoseconds sent_at) {
  if (result.code != Errc::ok) return note_refusal(result);
  if (is_lock_) held();  // before the renewal hides a gap
  renewed_at_ = sent_at;
}

void LeaseState::end() {
  lose({Errc::lease_ended, "the lock was released"});
  has_ended_ = true;
  report_loss();
}

void LeaseState::become_lock(std::string_view key, Position token) {
  lock_key_ = key;
  token_ = version_ = token;
  is_lock_ = true;
}

Position LeaseState::version() const {
  const std::lock_guard lock(mutex_);
  return version_;
}

bool LeaseState::held() {
  if (!alive()) is_lost_ = true;
  return !is_lost_;
}

std::optional<Error> LeaseState::loss() {
  if (held()) return std::nullopt;
  if (is_inherited()) return Error{Errc::bad_request, "the lock belongs to the parent process"};
  const std::lock_guard lock(mutex_);
  return cause_.value_or(Error{Errc::lease_ended, "the lock's lease was not renewed in time"});
}

void LeaseState::report_loss() {
  if (is_lock_ && !held()) stop_.request_stop();
}

Operation LeaseState::read() const {
  return {.code = OpCode::get, .key = lock_key_, .value = {}, .tells_type = true};
}

void LeaseState::on_read(const OperationResult& result, Position known) {
  if (result.code != Errc::ok && result.code != Errc::not_found) return note_refusal(result);
  if (result.code == Errc::ok && result.version == known) return;
  if (result.version > known && parse_lease(result.lease()) == id_) {
    const std::lock_guard lock(mutex_);
    if (open_updates_ > 0) version_ = std::max(version_, result.version);
    if (result.version <= version_) return;
  }
  has_changed_ = true;
  lose({Errc::condition_failed, "the lock's key was changed or deleted"});
}

void LeaseState::begin_update() {
  const std::lock_guard lock(mutex_);
  ++open_updates_;
}

void LeaseState::on_update(const OperationResult& result) {
  note_refusal(result);
  const std::lock_guard lock(mutex_);
  if (result.code == Errc::ok) version_ = std::max(version_, result.version);
  if (result.code != Errc::unknown_outcome && result.code != Errc::internal) --open_updates_;
}

void LeaseState::note_refusal(const OperationResult& result) {
  if (refuses_holder(result.code)) lose({result.code, result.message});
  if (result.code == Errc::lease_ended) has_ended_ = true;
}

void LeaseState::lose(Error cause) {
  const std::lock_guard lock(mutex_);
  if (is_lock_ && held()) {
    cause_ = std::move(cause);
    is_lost_ = true;
  }
}

}  // namespace dkv::client
