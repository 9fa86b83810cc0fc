#include "tests/sim/clients/replica_reads.hpp"

namespace dkv::sim {

std::string ReplicaReads::problem_of(const std::string& reader, const std::string& key,
                                     const OperationResult& result, Position seen_before) {
  if (result.code == Errc::not_found) return {};  // all keys were missing in the beginning
  if (!ever_[key].contains(result.value)) return reader + " has " + key + " = '" + result.value + "'";
  if (result.version < seen_before) {
    return reader + " went back in " + key + " from " + to_string(seen_before) + " to " + to_string(result.version);
  }
  seen_[{reader, key}] = std::max(seen(reader, key), result.version);
  return {};
}

}  // namespace dkv::sim
