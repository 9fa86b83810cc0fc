#include "messages/reserved/outcomes.hpp"

#include <cstring>
#include <endian.h>

#include "messages/codec/pack_operation.hpp"

namespace dkv {

namespace {

constexpr std::string_view kOutcomeEventInfix("\0\0\xff\xff\xff\xff\xff\xff\xff\xff", 10);
constexpr std::size_t kOutcomeEventTagOffset = kReservedPrefix.size() + kOutcomeEventInfix.size();
constexpr char kHorizonTag = 'h';
constexpr char kReleaseTag = 'r';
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

template <std::size_t Words>
std::string outcome_event_key(char tag, const std::array<std::uint64_t, Words>& words) {
  std::string key(kReservedPrefix);
  key.append(kOutcomeEventInfix).push_back(tag);
  for (const std::uint64_t word : words) {
    key.append(sizeof word, '\0');
    store_key_word(&key[key.size() - sizeof word], word);
  }
  return key;
}

template <std::size_t Words>
std::optional<std::array<std::uint64_t, Words>> outcome_event_words(char tag, const Event& event) {
  const std::string_view key = event.key;
  std::array<std::uint64_t, Words> words{};
  const bool matches = event.type == EventType::remove && is_reserved(key) &&
                       key.size() == kOutcomeEventTagOffset + 1 + sizeof words &&
                       key.substr(kReservedPrefix.size()).starts_with(kOutcomeEventInfix) &&
                       key[kOutcomeEventTagOffset] == tag;
  if (!matches) return std::nullopt;
  for (std::size_t i = 0; i < Words; ++i)
    words[i] = load_key_word(&key[kOutcomeEventTagOffset + 1 + i * sizeof(std::uint64_t)]);
  return words;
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

std::string horizon_key(std::uint64_t time_ms) { return outcome_event_key<1>(kHorizonTag, {time_ms}); }

std::optional<std::uint64_t> horizon_in(const Event& event) {
  const auto words = outcome_event_words<1>(kHorizonTag, event);
  return words && !event.is_of_move() ? std::optional(words->front()) : std::nullopt;
}

std::string release_key(const Release& release) {
  return outcome_event_key<3>(kReleaseTag, {release.client_id, release.first, release.end});
}

std::optional<Release> release_in(const Event& event) {
  const auto words = outcome_event_words<3>(kReleaseTag, event);
  return words ? std::optional(Release{(*words)[0], (*words)[1], (*words)[2]}) : std::nullopt;
}

}  // namespace dkv
