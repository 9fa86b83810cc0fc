#include "messages/peer/quota_sums.hpp"

#include <utility>

#include "messages/codec/fields.hpp"

namespace dkv::peer {

namespace {
// Sums of all shards must not overflow.
constexpr std::uint64_t kMaxSum = std::uint64_t{1} << 48;

std::vector<QuotaSum> with_marks_as_rows(const std::vector<QuotaSum>& sums) {
  std::vector<QuotaSum> rows;
  for (const QuotaSum& sum : sums) {
    rows.push_back(sum);
    for (const ExpiryMark& mark : sum.marks)
      rows.push_back({.bytes = mark.bytes, .next_victim_ms = mark.at_ms});
  }
  return rows;
}

std::vector<QuotaSum> with_rows_as_marks(const std::vector<QuotaSum>& rows) {
  std::vector<QuotaSum> sums;
  for (const QuotaSum& row : rows) {
    if (row.prefix_hash == 0 && !row.is_counted && row.next_victim_ms != 0 && !sums.empty()) {
      sums.back().marks.push_back({row.next_victim_ms, row.bytes});
    } else {
      sums.push_back(row);
    }
  }
  return sums;
}
}  // namespace

void list_fields(auto& io, Is<QuotaSum> auto& m) {
  io(m.prefix_hash, m.is_counted, at_most(m.bytes, kMaxSum), at_most(m.keys, kMaxSum), m.evictable_bytes,
     m.owed_bytes, m.next_victim_ms);
  io.require(m.evictable_bytes <= m.bytes && m.owed_bytes <= m.evictable_bytes);
}
void list_fields(auto& io, Is<ShardSums> auto& m) {
  io(m.shard, m.epoch, m.slots_hash, at_most(m.sums, kAnyCount));
}

std::string encode_sums(std::vector<ShardSums> shards) {
  for (ShardSums& shard : shards) shard.sums = with_marks_as_rows(shard.sums);
  return encode_fields(at_most(std::as_const(shards), kAnyCount));
}

Result<std::vector<ShardSums>> decode_sums(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, bytes.size());  // a token takes at least a byte
  std::vector<ShardSums> shards;
  FieldReader(in).elements(at_most(shards, kAnyCount));
  if (!in.done()) return Error{Errc::bad_request, "the sums of a quota report are malformed"};
  for (ShardSums& shard : shards) shard.sums = with_rows_as_marks(shard.sums);
  return shards;
}

}  // namespace dkv::peer
