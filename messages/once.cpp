#include "messages/once.hpp"

#include <xxhash.h>

#include "messages/codec/pack.hpp"
#include "messages/codec/pack_operation.hpp"
#include "messages/codec/unpack.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/outcomes.hpp"

namespace dkv {

namespace {

constexpr std::size_t kMaxTokens = 8 + 8 * kMaxOperations;

}  // namespace

OnceId OnceId::of(std::string_view text) {
  const XXH128_hash_t hash = XXH3_128bits(text.data(), text.size());
  return {hash.high64 | 1, (hash.low64 >> 1) + 1};
}

std::uint64_t fingerprint(std::span<const Operation> operations) {
  std::uint64_t hash = operations.size();
  std::string head;
  for (Operation operation : operations) {
    const std::string_view value = std::exchange(operation.value, {});
    operation.report_created = false;  // asks for no other write
    head.clear();
    Packer out(head);
    pack_operation(out, operation);
    hash = XXH3_64bits_withSeed(head.data(), head.size(), hash);
    hash = XXH3_64bits_withSeed(value.data(), value.size(), hash);
  }
  return hash;
}

std::string encode(const Outcome& outcome) {
  std::string bytes;
  append_outcome(bytes, outcome.fingerprint, outcome.results);
  return bytes;
}

std::optional<Outcome> decode_outcome(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, kMaxTokens);
  Outcome outcome;
  in.array(2);
  outcome.fingerprint = in.uint();
  const std::size_t count = in.array();
  if (count > kMaxOperations) in.fail();
  // Of those that have a value an increment is one; the others' are empty.
  for (std::size_t i = 0; i < count && in.ok(); ++i)
    read_result(in, OpCode::increment, outcome.results.emplace_back());
  if (!in.done()) return std::nullopt;
  return outcome;
}

}  // namespace dkv
