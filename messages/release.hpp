// The rpc request that carries a Release.
#pragma once

#include <memory>

#include "messages/once.hpp"
#include "messages/rpc.hpp"

namespace dkv {

inline rpc::Request release_request(ShardId shard, const Release& release) {
  rpc::Request request;
  request.type = rpc::Type::release;
  request.client_id = release.client_id;
  request.number = release.first;
  request.release = std::make_shared<const rpc::ReleaseRange>(rpc::ReleaseRange{shard, release.end});
  return request;
}

/// Requires request.release.
inline Release release_of(const rpc::Request& request) {
  return {request.client_id, request.number, request.release->end};
}

}  // namespace dkv
