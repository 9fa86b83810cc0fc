// Who is behind the rpc connections, for taking turns and for the slow-request log. libzmq gives an address
// only with a received message, and at a price, so it is looked up once for each connection.
#pragma once

#include <atomic>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/flow/sender.hpp"
#include "actors/runtime/zmq/rpc/return_address.hpp"
#include "actors/runtime/zmq/socket/authenticator.hpp"
#include "messages/user.hpp"

namespace dkv::runtime {

class RecentClients {
 public:
  struct Client {
    std::string routing_id;
    std::string address;
    std::string user;
    std::uint64_t sender = 0;  // see Origin
    /// Null if the client chose its routing id: its next connection may have the same one.
    std::shared_ptr<std::atomic<bool>> has_left{};
  };

  /// `names` must outlive it.
  explicit RecentClients(SenderNames& names) : names_(names) {}

  /// An id that a client has chosen may pass to another client, so that one is looked up every time.
  const Client& note(std::string_view routing_id, const zmq::message_t& message, bool is_secure) {
    Client& client = clients_[index_of(routing_id)];
    if (client.routing_id == routing_id && is_generated(routing_id)) return client;
    client.routing_id = routing_id;
    client.address = peer_address_of(message);
    client.user.clear();
    // It is not the same sender over HTTP, whose calls would pass those that the door holds back.
    client.sender = ~std::hash<std::string_view>()(is_secure ? public_key_of(message) : client.address);
    if (!is_secure) names_.remember(client.sender, client.address);
    client.has_left = is_generated(routing_id) ? std::make_shared<std::atomic<bool>>(false) : nullptr;
    return client;
  }

  void note_user(std::string_view routing_id, const User& user) {
    Client& client = clients_[index_of(routing_id)];
    if (!client.user.empty() || client.routing_id != routing_id) return;
    client.user = user.name;
    names_.remember(client.sender, user.name);
  }

  /// libzmq tells of a closed connection only when a reply cannot be sent.
  void note_left(std::string_view routing_id) {
    if (const Client* client = find(routing_id); client != nullptr && client->has_left)
      *client->has_left = true;
  }

  /// Null if another connection has displaced it.
  const Client* find(std::string_view routing_id) const {
    const Client& client = clients_[index_of(routing_id)];
    return client.routing_id == routing_id ? &client : nullptr;
  }

 private:
  static constexpr std::size_t kClients = 2048;

  /// Generated ids count up, so the latest kClients connections rarely collide.
  static std::size_t index_of(std::string_view routing_id) {
    std::size_t hash = 0;
    for (const char byte : routing_id) hash = hash * 257 + static_cast<unsigned char>(byte);
    return hash % kClients;
  }

  SenderNames& names_;
  std::vector<Client> clients_ = std::vector<Client>(kClients);
};

}  // namespace dkv::runtime
