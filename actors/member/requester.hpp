// The return address of an operator's command.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "actors/runtime/actor.hpp"

namespace dkv {

struct Requester {
  Address address;
  std::uint64_t token = 0;

  /// Otherwise it is the healer.
  bool is_operator() const { return address.role != Role::steward; }
  /// Call once per command.
  void reply(Errc code, std::string text, Effects& out) const {
    out.send(address, ControlReport{token, code, std::move(text)});
  }
};

}  // namespace dkv
