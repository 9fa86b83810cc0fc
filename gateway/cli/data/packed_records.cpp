// Import of msgpack.
#include <optional>
#include <span>

// GCC misjudges the library's operators new and delete when it inlines only one of them.
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wmismatched-new-delete"
#include <msgpack/unpack.hpp>
#pragma GCC diagnostic pop

#include "gateway/cli/data/record_sink.hpp"
#include "messages/limits.hpp"

namespace dkv::cli {

namespace {

constexpr const char* kNotPackedRecord = "invalid record; expected the output of `export --format msgpack`";

std::optional<Record> packed_record(const msgpack::object& object) {
  if (object.type != msgpack::type::ARRAY || object.via.array.size < kPackedFields) return std::nullopt;
  const std::span<const msgpack::object> fields(object.via.array.ptr, object.via.array.size);
  const bool is_typed = fields.size() > kPackedFields;
  if (fields[0].type != msgpack::type::BIN || fields[1].type != msgpack::type::BIN ||
      fields[4].type != msgpack::type::POSITIVE_INTEGER || (is_typed && fields[5].type != msgpack::type::STR))
    return std::nullopt;
  Record record;
  record.key.assign(fields[0].via.bin.ptr, fields[0].via.bin.size);
  record.value.assign(fields[1].via.bin.ptr, fields[1].via.bin.size);
  if (const std::uint64_t ms = fields[4].via.u64; ms != 0) record.ttl = {Ttl::Kind::limited, ms};
  if (is_typed) record.content_type.assign(fields[5].via.str.ptr, fields[5].via.str.size);
  return record;
}

/// Throws msgpack::unpack_error.
Result<void> unpack_records(TextInput& input, RecordSink& sink) {
  constexpr std::size_t kPieceBytes = 65536;
  const msgpack::unpack_limit limit(/*array=*/kPackedFields + 1, /*map=*/0, /*str=*/kMaxRequestBytes,
                                    /*bin=*/kMaxRequestBytes, /*ext=*/0, /*depth=*/1);
  msgpack::unpacker unpacker([](auto, auto, auto) { return true; }, nullptr, kPieceBytes, limit);
  while (!input.ahead().empty()) {
    unpacker.reserve_buffer(kPieceBytes);
    unpacker.buffer_consumed(static_cast<std::size_t>(input.sgetn(unpacker.buffer(), kPieceBytes)));
    for (msgpack::object_handle object; unpacker.next(object);) {
      auto record = packed_record(*object);
      if (!record) return sink.error(kNotPackedRecord);
      if (auto taken = sink.take(std::move(*record)); !taken) return taken;
    }
    // The library checks a length only when all of its bytes have arrived.
    if (unpacker.message_size() > kMaxRequestBytes)
      return sink.error("the record is too large; a value can have 16 MiB at most");
  }
  if (unpacker.message_size() > 0) return sink.error("the input ends within the record");
  return {};
}

}  // namespace

Result<void> read_packed_records(TextInput& input, RecordSink& sink) {
  sink.number_by(RecordSink::Numbering::records);
  try {
    return unpack_records(input, sink);
  } catch (const msgpack::unpack_error&) {
    return sink.error(kNotPackedRecord);
  }
}

}  // namespace dkv::cli
