// The client of one connection, and what its requests so far have shown about it.
#pragma once

#include <optional>
#include <string>

#include "actors/flow/sender.hpp"
#include "gateway/server/http/access/authenticator.hpp"
#include "gateway/server/http/files/terraform_classifier.hpp"
#include "gateway/server/http/limits/connection_slots.hpp"

namespace dkv::http {

class Api;
struct Shared;

class Peer {
 public:
  /// On a secure node, it counts among Shared::strangers until it has authenticated.
  Peer(std::string address, Shared& shared);
  ~Peer() { leave_strangers(); }
  Peer(const Peer&) = delete;
  Peer& operator=(const Peer&) = delete;

  const std::string& address() const { return address_; }
  bool is_stranger() const { return is_stranger_; }
  /// Of the last request that was admitted: its user, or else the address.
  SenderId sender() const { return sender_; }
  ConnectionSlot& slot() { return slot_; }

  /// Adds what the request's bytes do not say. Call it for each request, in order.
  void describe(Request& request) {
    request.address = address_;
    request.terraform = terraform_.classify(request);
  }
  /// See Api::admit().
  std::optional<Answer> admit(const Api& api, Request& request, bool awaits_body);
  /// The caller of the last request that was admitted, as it is now. A refusal is logged.
  Result<Caller> authenticate_again();

 private:
  std::optional<Answer> review_spare_slot();
  void leave_strangers();
  void name_sender(std::string_view name);

  const std::string address_;
  Shared& shared_;
  ConnectionSlot slot_;
  bool is_stranger_;
  Login login_;
  Caller caller_;  // whom sender_ stands for
  SenderId sender_ = 0;
  TerraformClassifier terraform_;
};

}  // namespace dkv::http
