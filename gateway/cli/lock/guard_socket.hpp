// Messages between `distrikv` and a guard process that it has forked: plain structs on a SOCK_SEQPACKET pair.
#pragma once

#include <cerrno>
#include <sys/socket.h>

#include "actors/runtime/descriptor.hpp"

namespace dkv::cli {

template <class Message>
void send_over(const Descriptor& socket, const Message& message) {
  ::send(socket.get(), &message, sizeof message, MSG_DONTWAIT | MSG_NOSIGNAL);
}

/// False at the end of the stream.
template <class Message>
bool receive_from(const Descriptor& socket, Message& message) {
  ssize_t size = ::recv(socket.get(), &message, sizeof message, 0);
  // The peer has closed with input unread. What it sent before follows the error.
  if (size < 0 && errno == ECONNRESET) size = ::recv(socket.get(), &message, sizeof message, 0);
  return size == sizeof message;
}

}  // namespace dkv::cli
