#include "messages/admin/verify.hpp"

#include "messages/codec/fields.hpp"
#include "messages/limits.hpp"

namespace dkv::verify {

namespace {
// The bound after a key is that key and a zero byte.
constexpr std::size_t kMaxRangeBoundBytes = kMaxKeyBytes + 1;
constexpr std::size_t kVerifyQueryFields = 8;
constexpr std::size_t kVerifyAnswerFields = 8;
constexpr std::size_t kMaxVerifyAnswerTokens =
    1 + kVerifyAnswerFields + 3 * kMaxTrackedKeys + kMaxDamagedKeys;
}  // namespace

void list_fields(auto& io, Is<Query> auto& m) {
  io(at_most(m.step, Step::overwrite), m.run, at_most(m.from, kMaxRangeBoundBytes),
     at_most(m.to, kMaxRangeBoundBytes), at_most(m.max_bytes, kMaxRangeBytes), m.at, m.lists_keys);
  io.require(m.step >= Step::open && (m.to.empty() || m.from < m.to));
}
void list_fields(auto& io, Is<KeyHash> auto& m) { io(at_most(m.key, kMaxKeyBytes), m.hash); }
void list_fields(auto& io, Is<Answer> auto& m) {
  io(m.at, at_most(m.end, kMaxRangeBoundBytes), m.user_keys, m.bytes, m.hash, at_most(m.keys, kAnyCount),
     strings_of_at_most(m.damaged, kAnyCount, kMaxKeyBytes));
}

std::string encode(const Query& query) { return encode_fields(query); }
std::string encode(const Answer& answer) { return encode_fields(answer); }

Result<Query> decode_query(std::string_view bytes) {
  return decode_fields<Query>(bytes, 1 + kVerifyQueryFields,
                              {Errc::bad_request, "the verify query is malformed"});
}

Result<Answer> decode_answer(std::string_view bytes) {
  return decode_fields<Answer>(bytes, kMaxVerifyAnswerTokens,
                               {Errc::bad_request, "the verify answer is malformed"});
}

}  // namespace dkv::verify
