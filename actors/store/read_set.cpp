#include "actors/store/read_set.hpp"

#include "messages/once.hpp"
#include "messages/reserved/keys.hpp"
#include "messages/reserved/type_key.hpp"
#include "topology/topology.hpp"

namespace dkv {

namespace {
bool needs_value(const Operation& operation) {
  if (operation.code == OpCode::get) return operation.max_value_bytes != 0;
  return operation.code == OpCode::increment || operation.code == OpCode::touch ||
         operation.condition.kind == Condition::Kind::value;
}

/// Only the hash of the key's content type, which is all that Memtable::prefetch_writes() reads.
HashedKey hash_of_type(std::string_view key) {
  const TypeKey type(slot_of(key).value, key);
  HashedKey hashed(type.view());
  hashed.key = {};
  return hashed;
}
}  // namespace

void ReadSet::clear() {
  records.clear();
  heads.clear();
  blind_puts.clear();
  type_uses_.clear();
  adds_typed_slot_ = false;
  check = Store::Check::header;
  // Clearing an empty deque is not free.
  if (!outcome_keys_.empty()) outcome_keys_.clear();
  if (!type_keys_.empty()) type_keys_.clear();
}

[[gnu::flatten]] void ReadSet::add(const rpc::Request& request, const ReservedSummary& reserved) {
  for (const Operation& operation : request.operations) {
    if (operation.is_prefix) continue;  // its scan waits for the disk itself
    // The outcome of an atomic batch may be in the slot of any of its writes.
    const OnceId id{request.client_id, !writes(operation) ? 0
                                       : request.atomic   ? request.number
                                                          : operation.number};
    if (id && reserved.highest_numbers().may_have(id))
      records.emplace_back(outcome_keys_.emplace_back(slot_of(operation.key).value, id).view());
    if (is_on_lease(operation.code)) continue;  // leases are in memory
    const HashedKey key(operation.key);
    if (is_blind_put(operation) && !request.atomic && !id) {
      blind_puts.push_back(key);
    } else if (needs_value(operation)) {
      records.push_back(key);
    } else {
      heads.push_back(key);
      if (!ignores_old_record(operation)) check = Store::Check::record;
    }
    if (!operation.content_type.empty()) {
      adds_typed_slot_ = true;  // it replaces the old type without reading it
      if (request.operations.size() > 1) blind_puts.push_back(hash_of_type(operation.key));
    } else if ((writes(operation) || operation.tells_type) &&
               (adds_typed_slot_ || reserved.typed_slots().covers(operation.key))) {
      type_uses_.push_back({key, operation.code});
    }
  }
}

bool ReadSet::add_types(const Memtables& memtables) {
  const std::size_t before = records.size();
  for (const auto& [key, code] : type_uses_) {
    const TypeNotes::Type* noted = code == OpCode::remove ? nullptr : memtables.noted_type(key);
    if (noted == nullptr || (*noted != nullptr && code != OpCode::get))
      records.emplace_back(type_keys_.emplace_back(type_key(slot_of(key.key).value, key.key)));
  }
  return records.size() != before;
}

}  // namespace dkv
