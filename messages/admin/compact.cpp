#include "messages/admin/compact.hpp"

#include "messages/codec/fields.hpp"

namespace dkv::compact {

void list_fields(auto& io, Is<Query> auto& m) {
  const auto fields = [&] { return m.compression ? 3U : m.only_estimates ? 2U : 1U; };
  const std::size_t count = io.varying_array(fields());
  io.elements(m.run);
  if (count >= 2) io.elements(m.only_estimates);
  if (count == 3) io.elements(present(m.compression));
  io.require(count == fields());
}

void list_fields(auto& io, Is<Answer> auto& m) {
  const std::size_t count = io.varying_array(m.plain_bytes != 0 ? 5 : 4);
  io.elements(m.is_done, m.bytes_before, m.bytes_after, m.bytes_written);
  if (count == 5) io.elements(m.plain_bytes);
  io.require(count == (m.plain_bytes != 0 ? 5 : 4));
}

namespace {
constexpr std::size_t kMaxCompactTokens = 6;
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
