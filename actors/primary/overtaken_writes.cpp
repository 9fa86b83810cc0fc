#include "actors/primary/overtaken_writes.hpp"

#include "messages/rpc.hpp"

namespace dkv {

namespace {
/// Never 0. Increments are left out, because their order does not matter.
std::uint64_t hash_of_versions(const rpc::Request& request, CopyRecords& records) {
  constexpr std::uint64_t kOddMultiplier = 0x9E3779B97F4A7C15;
  std::uint64_t hash = 0;
  for (const Operation& operation : request.operations) {
    if (operation.is_prefix || (operation.code != OpCode::put && operation.code != OpCode::remove)) continue;
    const auto found = records.look_up(operation.key, Store::Check::header);
    hash = hash * kOddMultiplier + (found && found->version ? found->version->seq.value : 0);
  }
  return hash << 1U | 1U;
}
}  // namespace

[[gnu::noinline]] void note_versions(ShardCall& call, CopyRecords& records) {
  // A put with `wait` expects its key to change, and its node withdraws it.
  if (call.noted_versions == 0 && !call->request.wait && rpc::is_node_request_id(call->request.request_id))
    call.noted_versions = hash_of_versions(call->request, records);
}

[[gnu::noinline]] bool is_overtaken(const ShardCall& call, CopyRecords& records) {
  return call.noted_versions != hash_of_versions(call->request, records);
}

}  // namespace dkv
