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
  for (const Operation& operation : request.operations) {
    if (operation.is_prefix) continue;  // its scan waits for the disk itself
    // The outcome of an atomic batch may be in the slot of any of its writes.
    const OnceId id{request.client_id, !writes(operation) ? 0
                                       : request.atomic   ? request.number
                                                          : operation.number};
    if (id && numbers.may_have(id))
      records.emplace_back(outcome_keys_.emplace_back(slot_of(operation.key).value, id).view());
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
