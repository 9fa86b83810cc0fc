// The addresses and users of rpc connections, for the slow-request log. libzmq gives an address only with a
// received message, and at a price, so it is looked up once for each connection.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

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
  };

  /// An id that a client has chosen may pass to another client, so that one is looked up every time.
  void note(std::string_view routing_id, const zmq::message_t& message, const Caller& caller) {
    Client& client = clients_[index_of(routing_id)];
    if (client.routing_id == routing_id && is_generated(routing_id)) return;
    client.routing_id = routing_id;
    client.address = peer_address_of(message);
    client.user = caller ? std::string_view(caller->name) : std::string_view();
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

  std::vector<Client> clients_ = std::vector<Client>(kClients);
};

}  // namespace dkv::runtime
