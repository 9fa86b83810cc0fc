#include "messages/stream.hpp"

#include <algorithm>
#include <array>
#include <utility>

#include "messages/codec/pack_request.hpp"
#include "messages/text/no_reply.hpp"

namespace dkv::stream {

namespace {

constexpr std::size_t kCallFields = 3;
constexpr std::size_t kRequestFields = 6;  // without a session
/// The call's array, deadline and key, and the request's array, version, type and id.
constexpr std::size_t kTokensUpToId = 7;

/// How a msgpack value goes on after its first byte.
struct Layout {
  unsigned bytes = 0;            // without those that a length counts
  unsigned values = 0;           // likewise
  unsigned length_bytes = 0;     // of a big-endian length, which comes first
  unsigned values_per_unit = 0;  // of that length; 0: it counts bytes
};

constexpr Layout layout_of(unsigned first) {
  if (first < 0x80 || first >= 0xe0) return {};                                  // small integers
  if (first <= 0x8f) return {.values = 2 * (first - 0x80)};                      // small maps
  if (first <= 0x9f) return {.values = first - 0x90};                            // small arrays
  if (first <= 0xbf) return {.bytes = first - 0xa0};                             // short texts
  if (first <= 0xc3) return {};                                                  // nil and booleans
  if (first <= 0xc6) return {.length_bytes = 1U << (first - 0xc4)};              // bin
  if (first <= 0xc9) return {.bytes = 1, .length_bytes = 1U << (first - 0xc7)};  // ext
  if (first <= 0xd3) return {.bytes = 1U << (first & 3)};                        // floats and integers
  if (first <= 0xd8) return {.bytes = 1 + (1U << (first - 0xd4))};               // fixext
  if (first <= 0xdb) return {.length_bytes = 1U << (first - 0xd9)};              // str
  return {.length_bytes = 2U << (first & 1), .values_per_unit = first <= 0xdd ? 1U : 2U};  // arrays and maps
}

constexpr auto kLayouts = [] {
  std::array<Layout, 256> layouts;
  for (unsigned first = 0; first < layouts.size(); ++first) layouts[first] = layout_of(first);
  return layouts;
}();

/// Reads up to the request's id. Returns the number of the request's fields.
std::size_t read_head(Unpacker& in, Call& call, bool& is_for_operations) {
  in.array(kCallFields);
  call.deadline_ms = in.uint();
  call.idempotency_key = in.bytes(kMaxSentBytes);
  const std::size_t fields = in.array();
  const std::uint64_t version = in.uint();
  is_for_operations = in.uint() == std::to_underlying(rpc::Type::operations) && version == rpc::kVersion;
  call.request.request_id = in.uint();
  return fields;
}

bool read_call(Unpacker& in, Call& call) {
  bool is_for_operations = false;
  const std::size_t fields = read_head(in, call, is_for_operations);
  const bool has_session = fields == kRequestFields + 1;
  if (!is_for_operations || (fields != kRequestFields && !has_session)) return false;
  in.uint(0);  // the idempotency key replaces client_id and number
  in.uint(0);
  rpc::read_operations_body(in, has_session, call.request);
  return in.done() && call.request.request_id != 0 && !call.request.wait;
}

[[gnu::noinline]] Error refusal_of(std::string_view value, Unpacker& in, Call& call) {
  in.parse_start(value, kTokensUpToId);
  bool is_for_operations = false;
  read_head(in, call, is_for_operations);
  if (value.size() > kMaxCallBytes) return needs_http("is larger than 16 KiB");
  return {Errc::bad_request,
          "the call is malformed, or has an operation that this release lacks: see messages/README.md"};
}

}  // namespace

std::size_t value_bytes(std::string_view bytes) {
  std::size_t at = 0;
  for (std::size_t values = 1; values > 0; --values) {
    if (at >= bytes.size()) return 0;
    const Layout& layout = kLayouts[static_cast<unsigned char>(bytes[at++])];
    if (layout.length_bytes != 0) {
      if (bytes.size() - at < layout.length_bytes) return 0;
      std::size_t length = 0;
      for (unsigned i = 0; i < layout.length_bytes; ++i)
        length = length << 8 | static_cast<unsigned char>(bytes[at++]);
      layout.values_per_unit == 0 ? at += length : values += length * layout.values_per_unit;
    }
    at += layout.bytes;
    values += layout.values;
  }
  return at <= bytes.size() ? at : 0;
}

std::optional<std::uint64_t> decode_cancel(std::string_view value) {
  if (value.starts_with('\x93')) return std::nullopt;  // the usual start of a call
  thread_local Unpacker in;
  in.parse(value, 2);
  in.array(1);
  const std::uint64_t id = in.uint();
  return in.done() ? std::optional(id) : std::nullopt;
}

[[gnu::flatten]] Result<void> decode_call(std::string_view value, Call& call) {
  rpc::Request& request = call.request;
  request.operations.clear();
  request.client_id = request.number = 0;
  request.atomic = false;
  request.session.reset();
  request.wait.reset();
  thread_local Unpacker in;
  const bool is_read = value.size() <= kMaxCallBytes && in.parse(value, value.size()) && read_call(in, call);
  if (!is_read) return refusal_of(value, in, call);
  if (request.operations.size() > kMaxCallOperations) return needs_http("has more than 256 operations");
  if (rpc::has_writes(request) && std::ranges::contains(request.operations, OpCode::get, &Operation::code))
    return needs_http("both writes and has gets");
  return {};
}

void append_stamp(std::string& message, std::uint64_t time_ms, std::uint64_t topology_version) {
  Packer(message).array(2).uint(time_ms).uint(topology_version);
}

void append_reply(std::string& message, const rpc::Reply& reply) {
  Packer out(message);
  rpc::pack_reply(out, reply);
}

Error needs_http(std::string_view why) {
  return {Errc::too_large, "the call " + std::string(why) + "; send it as an HTTP request"};
}

}  // namespace dkv::stream
