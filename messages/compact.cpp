#include "messages/compact.hpp"

#include "messages/codec/fields.hpp"

namespace dkv::compact {

void list_fields(auto& io, Is<Query> auto& m) { io(m.run); }
void list_fields(auto& io, Is<Answer> auto& m) {
  io(m.is_done, m.bytes_before, m.bytes_after, m.bytes_written);
}

namespace {
constexpr std::size_t kMaxCompactTokens = 5;
}  // namespace

std::string encode(const Query& query) { return encode_fields(query); }
std::string encode(const Answer& answer) { return encode_fields(answer); }

Result<Query> decode_query(std::string_view bytes) {
  return decode_fields<Query>(bytes, kMaxCompactTokens,
                              {Errc::bad_request, "the compact query is malformed"});
}

Result<Answer> decode_answer(std::string_view bytes) {
  return decode_fields<Answer>(bytes, kMaxCompactTokens, {Errc::internal, "the node's answer is malformed"});
}

}  // namespace dkv::compact
