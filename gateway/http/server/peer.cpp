#include "gateway/http/server/peer.hpp"

#include <functional>
#include <utility>

#include "gateway/http/api.hpp"
#include "gateway/http/server/shared.hpp"

namespace dkv::http {

Peer::Peer(std::string address, Shared& shared)
    : address_(std::move(address)), shared_(shared), is_stranger_(shared.access != nullptr) {
  if (is_stranger_) ++shared_.strangers;
  name_sender(address_);
}

void Peer::leave_strangers() {
  if (std::exchange(is_stranger_, false)) --shared_.strangers;
}

void Peer::name_sender(std::string_view name) {
  sender_ = std::hash<std::string_view>()(name) | 1U;  // 0 is the node itself
  shared_.senders.remember(sender_, name);
}

std::optional<Answer> Peer::admit(const Api& api, Request& request, bool awaits_body) {
  auto refusal = api.admit(request, login_, awaits_body);
  if (refusal) return refusal;
  if (is_stranger() && request.caller != anonymous_caller()) leave_strangers();
  if (request.caller != caller_) {
    caller_ = request.caller;
    name_sender(caller_ && caller_ != anonymous_caller() ? caller_->name : address_);
  }
  return refusal;
}

}  // namespace dkv::http
