#include "messages/stream.hpp"

#include <algorithm>

#include "messages/codec/pack_request.hpp"
#include "messages/no_reply.hpp"

namespace dkv::stream {

namespace {

constexpr std::size_t kCallFields = 3;
constexpr std::size_t kRequestFields = 6;  // without a session
/// The call's array, deadline and key, and the request's array, version, type and id.
constexpr std::size_t kTokensUpToId = 7;

/// How a msgpack value goes on after its first byte.
struct Layout {
  std::size_t length_bytes = 0;     // of a big-endian length
  std::size_t fixed_bytes = 0;      // after that length
  std::size_t values_per_unit = 0;  // of the length; 0: it counts bytes
};

/// For the first bytes 0xc0 to 0xdf.
constexpr Layout layout_of(unsigned first) {
  const auto power = [](unsigned exponent) { return std::size_t{1} << exponent; };
  if (first <= 0xc3) return {};                                 // nil and booleans
  if (first <= 0xc6) return {power(first - 0xc4)};              // bin
  if (first <= 0xc9) return {power(first - 0xc7), 1};           // ext
  if (first <= 0xd3) return {0, power(first & 3)};              // floats and integers
  if (first <= 0xd8) return {0, 1 + power(first - 0xd4)};       // fixext
  if (first <= 0xdb) return {power(first - 0xd9)};              // str
  return {power(1 + (first & 1)), 0, first <= 0xdd ? 1U : 2U};  // arrays and maps
}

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
    const unsigned first = static_cast<unsigned char>(bytes[at++]);
    if (first < 0x80 || first >= 0xe0) continue;  // a small integer
    if (first < 0xa0) {
      values += std::size_t{first & 0x0f} * (first < 0x90 ? 2 : 1);  // a small map or array
    } else if (first < 0xc0) {
      at += first & 0x1f;  // a short str
    } else {
      const Layout layout = layout_of(first);
      if (bytes.size() - at < layout.length_bytes) return 0;
      std::size_t length = 0;
      for (const char byte : bytes.substr(at, layout.length_bytes))
        length = length << 8 | static_cast<unsigned char>(byte);
      at += layout.length_bytes + layout.fixed_bytes + (layout.values_per_unit == 0 ? length : 0);
      values += length * layout.values_per_unit;
    }
  }
  return at <= bytes.size() ? at : 0;
}

std::optional<std::uint64_t> decode_cancel(std::string_view value) {
  if (value.starts_with('\x93')) return std::nullopt;  // the usual start of a call
  Unpacker in;
  in.parse(value, 2);
  in.array(1);
  const std::uint64_t id = in.uint();
  return in.done() ? std::optional(id) : std::nullopt;
}

Result<void> decode_call(std::string_view value, Call& call) {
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
