#include "messages/peer/quota_sums.hpp"

#include "messages/codec/fields.hpp"

namespace dkv::peer {

namespace {
// Sums of all shards must not overflow.
constexpr std::uint64_t kMaxSum = std::uint64_t{1} << 48;
}  // namespace

void list_fields(auto& io, Is<QuotaSum> auto& m) {
  io(m.prefix_hash, m.is_counted, at_most(m.bytes, kMaxSum), at_most(m.keys, kMaxSum), m.evictable_bytes,
     m.owed_bytes, m.next_victim_ms);
  io.require(m.evictable_bytes <= m.bytes && m.owed_bytes <= m.evictable_bytes);
}
void list_fields(auto& io, Is<ShardSums> auto& m) {
  io(m.shard, m.epoch, m.slots_hash, at_most(m.sums, kAnyCount));
}

std::string encode_sums(const std::vector<ShardSums>& shards) {
  return encode_fields(at_most(shards, kAnyCount));
}

Result<std::vector<ShardSums>> decode_sums(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, bytes.size());  // a token takes at least a byte
  std::vector<ShardSums> shards;
  FieldReader(in).elements(at_most(shards, kAnyCount));
  if (!in.done()) return Error{Errc::bad_request, "the sums of a quota report are malformed"};
  return shards;
}

}  // namespace dkv::peer
