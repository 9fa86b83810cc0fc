#include "actors/store/read_set.hpp"

#include "messages/once.hpp"
#include "messages/reserved/keys.hpp"
#include "topology/topology.hpp"

namespace dkv {

namespace {
bool needs_value(const Operation& operation) {
  if (operation.code == OpCode::get) return operation.max_value_bytes != 0;
  return operation.code == OpCode::increment || operation.code == OpCode::touch ||
         operation.condition.kind == Condition::Kind::value;
}
}  // namespace

void ReadSet::clear() {
  records.clear();
  heads.clear();
  blind_puts.clear();
  check = Store::Check::header;
  // Clearing an empty deque is not free.
  if (!outcome_keys_.empty()) outcome_keys_.clear();
  if (!type_keys_.empty()) type_keys_.clear();
}

[[gnu::flatten]] void ReadSet::add(const rpc::Request& request, bool has_types,
                                   const HighestNumbers& numbers) {
  const auto add_outcome = [&](const Operation& operation, OnceId id) {
    if (!id || !numbers.may_have(id)) return;
    const SlotId slot = request.home ? *request.home : slot_of(operation.key);
    records.emplace_back(outcome_keys_.emplace_back(slot.value, id).view());
  };
  if (request.atomic && !request.operations.empty())
    add_outcome(request.operations.front(), {request.client_id, request.number});
  for (const Operation& operation : request.operations) {
    if (operation.is_prefix) continue;  // its scan waits for the disk itself
    const OnceId id{request.client_id, request.atomic || !writes(operation) ? 0 : operation.number};
    add_outcome(operation, id);
    if (is_on_lease(operation.code)) continue;  // leases are in memory
    if (is_blind_put(operation) && !request.atomic && !id) {
      blind_puts.emplace_back(operation.key);
    } else if (needs_value(operation)) {
      records.emplace_back(operation.key);
    } else {
      heads.emplace_back(operation.key);
      if (!ignores_old_record(operation)) check = Store::Check::record;
    }
    has_types = has_types || !operation.content_type.empty();
    if (has_types && (writes(operation) || operation.tells_type))
      records.emplace_back(type_keys_.emplace_back(type_key(slot_of(operation.key).value, operation.key)));
  }
}

}  // namespace dkv
