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
  const bool is_timed = fields.size() == kMostPackedFields;
  if (fields[0].type != msgpack::type::BIN || fields[1].type != msgpack::type::BIN ||
      fields[4].type != msgpack::type::POSITIVE_INTEGER ||
      (is_typed && fields[5].type != msgpack::type::STR) ||
      (is_timed && fields[6].type != msgpack::type::POSITIVE_INTEGER))
    return std::nullopt;
  Record record;
  record.key.assign(fields[0].via.bin.ptr, fields[0].via.bin.size);
  record.value.assign(fields[1].via.bin.ptr, fields[1].via.bin.size);
  if (const std::uint64_t ms = fields[4].via.u64; ms != 0) record.ttl = {Ttl::Kind::limited, ms};
  if (is_typed) record.content_type.assign(fields[5].via.str.ptr, fields[5].via.str.size);
  if (is_timed) record.ttl_from_ms = fields[6].via.u64;
  record.is_exported = true;
  return record;
}

Result<void> take_packed(const msgpack::object& object, RecordSink& sink) {
  if (auto record = packed_record(object)) return sink.take(std::move(*record));
  if (object.type != msgpack::type::MAP || object.via.map.size != 1) return sink.error(kNotPackedRecord);
  const auto text_of = [](const msgpack::object& field) {
    return field.type == msgpack::type::STR ? std::string_view(field.via.str.ptr, field.via.str.size)
                                            : std::string_view();
  };
  if (text_of(object.via.map.ptr->key) != kFailureField) return sink.error(kNotPackedRecord);
  return sink.take_failure(text_of(object.via.map.ptr->val));
}

/// Throws msgpack::unpack_error.
Result<void> unpack_records(TextInput& input, RecordSink& sink) {
  constexpr std::size_t kPieceBytes = 65536;
  const msgpack::unpack_limit limit(/*array=*/kMostPackedFields, /*map=*/1, /*str=*/kMaxRequestBytes,
                                    /*bin=*/kMaxRequestBytes, /*ext=*/0, /*depth=*/1);
  msgpack::unpacker unpacker([](auto, auto, auto) { return true; }, nullptr, kPieceBytes, limit);
  while (!input.ahead().empty()) {
    unpacker.reserve_buffer(kPieceBytes);
    unpacker.buffer_consumed(static_cast<std::size_t>(input.sgetn(unpacker.buffer(), kPieceBytes)));
    for (msgpack::object_handle object; unpacker.next(object);) {
      if (auto taken = take_packed(*object, sink); !taken) return taken;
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
