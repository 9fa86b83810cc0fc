#include "messages/admin/lease_admin.hpp"

#include "messages/codec/fields.hpp"

namespace dkv::lease_admin {

void list_fields(auto& io, Is<Query> auto& m) {
  io(at_most(m.step, Step::revoke_now), at_most(m.leases, kMaxLeases), m.after,
     at_most(m.limit, kMaxNamedKeys));
  io.require(m.step >= Step::list);
}

void list_fields(auto& io, Is<Entry> auto& m) {
  io(m.id, m.left_ms, m.owner, m.is_revoked, m.key_count, m.has_more_keys,
     strings_of_at_most(m.keys, kMaxNamedKeys, kMaxKeyBytes), m.waiters, at_most(m.waits_for, kMaxKeyBytes));
}

void list_fields(auto& io, Is<Answer> auto& m) { io(m.coverage, at_most(m.entries, kMaxLeases)); }

namespace {
// An entry has 14, apart from its keys.
constexpr std::size_t kMaxLeaseAdminTokens = 16 * kMaxLeases + kMaxNamedKeys;
}  // namespace

std::string encode(const Query& query) { return encode_fields(query); }
std::string encode(const Answer& answer) { return encode_fields(answer); }

Result<Query> decode_query(std::string_view bytes) {
  return decode_fields<Query>(bytes, kMaxLeaseAdminTokens,
                              {Errc::bad_request, "the query about leases is malformed"});
}

Result<Answer> decode_answer(std::string_view bytes) {
  return decode_fields<Answer>(bytes, kMaxLeaseAdminTokens,
                               {Errc::internal, "the node's answer is malformed"});
}

}  // namespace dkv::lease_admin
