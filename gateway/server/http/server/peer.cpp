#include "gateway/server/http/server/peer.hpp"

#include <functional>
#include <utility>

#include "gateway/server/http/api.hpp"
#include "gateway/server/http/server/shared.hpp"

namespace dkv::http {

Peer::Peer(std::string address, Shared& shared)
    : address_(std::move(address)),
      shared_(shared),
      slot_(shared.connection_slots),
      is_stranger_(shared.access != nullptr) {
  if (is_stranger_) ++shared_.strangers;
  name_sender(address_);
}

void Peer::leave_strangers() {
  if (std::exchange(is_stranger_, false)) --shared_.strangers;
}

void Peer::name_sender(std::string_view name) {
  sender_ = std::hash<std::string_view>()(name) | 1U;  // 0 is the node itself
  shared_.senders.remember(sender_, name);
  slot_.set_sender(sender_);
}

std::optional<Answer> Peer::admit(const Api& api, Request& request, bool awaits_body) {
  auto refusal = api.admit(request, login_, awaits_body);
  if (refusal) return refusal;
  if (is_stranger() && request.caller != anonymous_caller()) leave_strangers();
  if (request.caller != caller_) {
    caller_ = request.caller;
    name_sender(caller_ && caller_ != anonymous_caller() ? caller_->name : address_);
  }
  if (slot_.is_spare()) return review_spare_slot();
  return refusal;
}

Result<Caller> Peer::authenticate_again() {
  if (caller_ == nullptr) return caller_;
  auto caller = http::authenticate_again(*shared_.access, login_);
  if (!caller) shared_.access->log_refusal("http", address_, caller.error().message);
  return caller;
}

/// The slot was given before the user was known.
std::optional<Answer> Peer::review_spare_slot() {
  if (shared_.open < shared_.allowed_connections()) slot_.release_spare();
  if (!slot_.is_spare() || slot_.is_light()) return std::nullopt;
  return answer_to(Error{Errc::overloaded, "this user has too many connections to this node; retry later"});
}

}  // namespace dkv::http
