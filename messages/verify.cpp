#include "messages/verify.hpp"

#include "messages/codec/pack_position.hpp"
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

std::string encode(const Query& query) {
  std::string bytes;
  Packer out(bytes);
  out.array(kVerifyQueryFields).uint(static_cast<std::uint64_t>(query.step)).uint(query.run);
  out.bytes(query.from).bytes(query.to).uint(query.max_bytes);
  pack_position(out, query.at);
  out.boolean(query.lists_keys);
  return bytes;
}

std::string encode(const Answer& answer) {
  std::string bytes;
  Packer out(bytes);
  pack_position(out.array(kVerifyAnswerFields), answer.at);
  out.bytes(answer.end).uint(answer.user_keys).uint(answer.bytes).uint(answer.hash);
  out.array(answer.keys.size());
  for (const KeyHash& record : answer.keys) out.array(2).bytes(record.key).uint(record.hash);
  out.array(answer.damaged.size());
  for (const std::string& key : answer.damaged) out.bytes(key);
  return bytes;
}

Result<Query> decode_query(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, 1 + kVerifyQueryFields);
  in.array(kVerifyQueryFields);
  Query query;
  query.step = static_cast<Step>(in.uint(static_cast<std::uint64_t>(Step::rebuild)));
  query.run = in.uint();
  query.from = in.bytes(kMaxRangeBoundBytes);
  query.to = in.bytes(kMaxRangeBoundBytes);
  query.max_bytes = in.uint(kMaxRangeBytes);
  query.at = read_position(in);
  query.lists_keys = in.boolean();
  if (query.step < Step::open || (!query.to.empty() && query.to <= query.from)) in.fail();
  if (!in.done()) return Error{Errc::bad_request, "the verify query is malformed"};
  return query;
}

Result<Answer> decode_answer(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, kMaxVerifyAnswerTokens);
  in.array(kVerifyAnswerFields);
  Answer answer;
  answer.at = read_position(in);
  answer.end = in.bytes(kMaxRangeBoundBytes);
  answer.user_keys = in.uint();
  answer.bytes = in.uint();
  answer.hash = in.uint();
  answer.keys.resize(in.array());
  for (KeyHash& record : answer.keys) {
    in.array(2);
    record.key = in.bytes(kMaxKeyBytes);
    record.hash = in.uint();
  }
  answer.damaged.resize(in.array());
  for (std::string& key : answer.damaged) key = in.bytes(kMaxKeyBytes);
  if (!in.done()) return Error{Errc::bad_request, "the verify answer is malformed"};
  return answer;
}

}  // namespace dkv::verify
