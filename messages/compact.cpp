#include "messages/compact.hpp"

#include "messages/codec/pack.hpp"
#include "messages/codec/unpack.hpp"

namespace dkv::compact {

namespace {
constexpr std::size_t kCompactAnswerFields = 4;
}  // namespace

std::string encode(const Query& query) {
  std::string bytes;
  Packer(bytes).array(1).uint(query.run);
  return bytes;
}

std::string encode(const Answer& answer) {
  std::string bytes;
  Packer out(bytes);
  out.array(kCompactAnswerFields).boolean(answer.is_done);
  out.uint(answer.bytes_before).uint(answer.bytes_after).uint(answer.bytes_written);
  return bytes;
}

Result<Query> decode_query(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, 2);
  in.array(1);
  const Query query{in.uint()};
  if (!in.done()) return Error{Errc::bad_request, "the compact query is malformed"};
  return query;
}

Result<Answer> decode_answer(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, 1 + kCompactAnswerFields);
  in.array(kCompactAnswerFields);
  Answer answer;
  answer.is_done = in.boolean();
  answer.bytes_before = in.uint();
  answer.bytes_after = in.uint();
  answer.bytes_written = in.uint();
  if (!in.done()) return Error{Errc::internal, "the node's answer is malformed"};
  return answer;
}

}  // namespace dkv::compact
