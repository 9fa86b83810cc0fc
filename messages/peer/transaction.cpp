#include "messages/peer/transaction.hpp"

#include <memory>

#include "messages/codec/fields.hpp"
#include "messages/codec/pack_operation.hpp"

namespace dkv::peer {

namespace {

// Each operation of a batch may add the check of its lease.
constexpr std::size_t kMaxPartOperations = 2 * kMaxOperations;

/// Parses a payload. The parser is valid until the next call.
Unpacker& parse_payload(std::string_view bytes) {
  constexpr std::size_t kMaxPayloadTokens = 16 + (kMaxOperationTokens + 4) * kMaxPartOperations;
  thread_local Unpacker in;
  in.parse(bytes, kMaxPayloadTokens);
  return in;
}

}  // namespace

std::string encode(const Part& part) {
  std::string bytes;
  Packer out(bytes);
  out.array(3).uint(part.ownership).boolean(part.is_last).array(part.operations.size());
  for (std::size_t i = 0; i < part.operations.size(); ++i) {
    const Operation& operation = part.operations[i];
    pack_operation(out.array(4).uint(part.indexes[i]), operation);
    out.text(operation.content_type).boolean(operation.tells_type);
  }
  return bytes;
}

std::optional<Part> decode_part(std::string_view bytes) {
  Unpacker& in = parse_payload(bytes);
  Part part;
  in.array(3);
  part.ownership = in.uint();
  part.is_last = in.boolean();
  const std::size_t count = in.array();
  if (count == 0 || count > kMaxPartOperations) in.fail();
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    in.array(4);
    part.indexes.push_back(static_cast<std::uint32_t>(in.uint(kMaxOperations - 1)));
    Operation& operation = part.operations.emplace_back();
    read_operation(in, operation);
    operation.content_type = in.bytes(kMaxWireNameBytes);
    operation.tells_type = in.boolean();
  }
  return in.done() ? std::optional(std::move(part)) : std::nullopt;
}

std::string encode(const Vote& vote) {
  std::string bytes;
  Packer out(bytes);
  out.array(3).array(vote.results.size());
  for (const OperationResult& result : vote.results) {
    pack_result(out.array(3), result);
    out.text(result.content_type ? std::string_view(*result.content_type) : std::string_view());
    out.text(result.lease());
  }
  FieldWriter(out).elements(at_most(vote.intents, kMaxOperations), vote.written_bytes);
  return bytes;
}

std::optional<Vote> decode_vote(std::string_view bytes) {
  Unpacker& in = parse_payload(bytes);
  Vote vote;
  in.array(3);
  const std::size_t count = in.array();
  for (std::size_t i = 0; i < count && in.ok(); ++i) {
    in.array(3);
    OperationResult& result = vote.results.emplace_back();
    read_result(in, OpCode::get, result);
    if (const std::string_view type = in.bytes(kMaxWireNameBytes); !type.empty())
      result.content_type = std::make_shared<const std::string>(type);
    if (const std::string_view lease = in.bytes(kMaxWireNameBytes); !lease.empty())
      result.lease_id = std::make_shared<const std::string>(lease);
  }
  FieldReader(in).elements(at_most(vote.intents, kMaxOperations), vote.written_bytes);
  return in.done() ? std::optional(std::move(vote)) : std::nullopt;
}

std::string encode_versions(const std::vector<WrittenVersion>& versions) {
  return encode_fields(at_most(versions, kMaxOperations));
}

std::optional<std::vector<WrittenVersion>> decode_versions(std::string_view bytes) {
  Unpacker& in = parse_payload(bytes);
  std::vector<WrittenVersion> versions;
  FieldReader(in).elements(at_most(versions, kMaxOperations));
  return in.done() ? std::optional(std::move(versions)) : std::nullopt;
}

}  // namespace dkv::peer
