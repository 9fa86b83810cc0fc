#include "messages/reserved/outcomes.hpp"

#include <cstring>
#include <endian.h>

#include "messages/codec/pack_operation.hpp"

namespace dkv {

namespace {

constexpr std::string_view kHorizonInfix("\0\0\xff\xff\xff\xff\xff\xff\xff\xffh", 11);
constexpr std::size_t kHorizonTimeOffset = kReservedPrefix.size() + kHorizonInfix.size();
constexpr std::size_t kOutcomeNumberOffset = kOutcomeKeyBytes - sizeof(std::uint64_t);
constexpr std::size_t kOutcomeClientOffset = kOutcomeNumberOffset - sizeof(std::uint64_t);

void store_key_word(char* at, std::uint64_t value) {
  value = htobe64(value);
  std::memcpy(at, &value, sizeof value);
}

std::uint64_t load_key_word(const char* at) {
  std::uint64_t value = 0;
  std::memcpy(&value, at, sizeof value);
  return be64toh(value);
}

}  // namespace

OutcomeKey::OutcomeKey(std::uint16_t slot, OnceId id) {
  const std::uint16_t big_slot = htobe16(slot);
  kReservedPrefix.copy(bytes_.data(), kReservedPrefix.size());
  std::memcpy(&bytes_[kReservedPrefix.size()], &big_slot, sizeof big_slot);
  store_key_word(&bytes_[kOutcomeClientOffset], id.client_id);
  store_key_word(&bytes_[kOutcomeNumberOffset], id.number);
}

OnceId once_id_in(std::string_view key) {
  return {load_key_word(&key[kOutcomeClientOffset]), load_key_word(&key[kOutcomeNumberOffset])};
}

void append_outcome(std::string& bytes, std::uint64_t fingerprint, std::span<const OperationResult> results) {
  Packer out(bytes);
  out.array(2).uint(fingerprint).array(results.size());
  for (const OperationResult& result : results) pack_result(out, result);
}

std::string horizon_key(std::uint64_t time_ms) {
  std::string key(kReservedPrefix);
  key.append(kHorizonInfix).append(sizeof time_ms, '\0');
  store_key_word(&key[kHorizonTimeOffset], time_ms);
  return key;
}

std::optional<std::uint64_t> horizon_in(const Event& event) {
  const std::string_view key = event.key;
  const bool is_horizon = event.type == EventType::remove && !event.is_of_move() && is_reserved(key) &&
                          key.size() == kHorizonTimeOffset + sizeof(std::uint64_t) &&
                          key.substr(kReservedPrefix.size()).starts_with(kHorizonInfix);
  return is_horizon ? std::optional(load_key_word(&key[kHorizonTimeOffset])) : std::nullopt;
}

}  // namespace dkv
