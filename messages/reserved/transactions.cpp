#include "messages/reserved/transactions.hpp"

#include "messages/codec/fields.hpp"

namespace dkv {

void list_fields(auto& io, Is<PlannedWrite> auto& m) {
  io(at_most(m.operation, kMaxOperations), m.removes, at_most(m.key, kMaxKeyBytes),
     at_most(m.value, kMaxValueBytes), text_of_at_most(m.content_type, kMaxWireNameBytes),
     at_most(m.ttl_ms, kMaxTimeMs), at_most(m.expires_ms, kMaxTimeMs), m.lease);
}

void list_fields(auto& io, Is<Intent> auto& m) {
  io(m.home, m.ticket, at_most(m.writes, kMaxOperations), at_most(m.versions, kMaxOperations));
  io.require(m.home.value < kWireSlots);
}

void list_fields(auto& io, Is<Decision> auto& m) {
  io(at_most(m.intents, kMaxOperations), m.id.client_id, m.id.number, at_most(m.outcome, kMaxValueBytes));
}

namespace {

constexpr std::size_t kMaxTransactionRecordTokens = 16 + 13 * kMaxOperations;

std::string transaction_record_key(char tag, SlotId slot, const AttemptId& attempt) {
  std::string key;
  key.reserve(kTransactionKeyBytes);
  key.append(kTransactionPrefix).push_back(tag);
  append_big_endian(key, slot.value, 2);
  append_big_endian(key, attempt.shard.value, 4);
  append_big_endian(key, attempt.epoch.value, 8);
  append_big_endian(key, attempt.number, 8);
  return key;
}

}  // namespace

std::string intent_key(SlotId slot, const AttemptId& attempt) {
  return transaction_record_key(kIntentTag, slot, attempt);
}

std::string decision_key(SlotId home, const AttemptId& attempt) {
  return transaction_record_key(kDecisionTag, home, attempt);
}

AttemptId attempt_in(std::string_view key) {
  key.remove_prefix(kTransactionKeyBytes - 20);
  return {ShardId{static_cast<std::uint32_t>(read_big_endian(key.substr(0, 4)))},
          Epoch{read_big_endian(key.substr(4, 8))}, read_big_endian(key.substr(12))};
}

std::string encode(const Intent& intent) { return encode_fields(intent); }
std::string encode(const Decision& decision) { return encode_fields(decision); }

Result<Intent> decode_intent(std::string_view bytes) {
  static const Error malformed{Errc::corrupt, "the intent of a transaction is malformed"};
  return decode_fields<Intent>(bytes, kMaxTransactionRecordTokens, malformed);
}

Result<Decision> decode_decision(std::string_view bytes) {
  static const Error malformed{Errc::corrupt, "the decision of a transaction is malformed"};
  return decode_fields<Decision>(bytes, kMaxTransactionRecordTokens, malformed);
}

}  // namespace dkv
