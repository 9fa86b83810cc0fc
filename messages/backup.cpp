#include "messages/backup.hpp"

#include <utility>

#include "messages/codec/little_endian.hpp"
#include "messages/codec/pack_position.hpp"
#include "messages/limits.hpp"

namespace dkv::backup {

namespace {

constexpr std::size_t kMaxBackupTokens = 9;

void pack_step(Packer& out, const ChunkQuery& step) {
  out.array(4).bytes(step.from_key).uint(step.max_bytes);
  pack_position(out, step.stubs_upto);
}
void pack_step(Packer& out, const FramesQuery& step) {
  pack_position(out.array(3), step.from);
  out.boolean(step.waits);
}
void pack_step(Packer& out, const MarkQuery&) { out.array(0); }
void pack_step(Packer& out, const CheckQuery& step) {
  pack_position(out.array(3), step.mark);
  out.uint(step.topology_version);
}
void pack_step(Packer& out, const Completed& step) { out.array(1).uint(step.unix_ms); }

/// Braces evaluate their elements in order.
decltype(Query::step) read_step(Unpacker& in) {
  switch (in.uint()) {
    case 1:
      in.array(4);
      return ChunkQuery{std::string(in.bytes(kMaxKeyBytes)), in.uint(), read_position(in)};
    case 2:
      in.array(3);
      return FramesQuery{read_position(in), in.boolean()};
    case 3:
      in.array(0);
      return MarkQuery{};
    case 4:
      in.array(3);
      return CheckQuery{read_position(in), in.uint()};
    case 5:
      in.array(1);
      return Completed{in.uint(kMaxTimeMs)};
    default:
      in.fail();
      return MarkQuery{};
  }
}

Error malformed_backup_message() { return {Errc::bad_request, "the backup message is malformed"}; }

template <class Message, class Read>
Result<Message> decode_array(std::string_view bytes, std::size_t fields, const Read& read) {
  Unpacker in;
  in.parse(bytes, kMaxBackupTokens);
  in.array(fields);
  Message message = read(in);
  if (!in.done()) return malformed_backup_message();
  return message;
}

}  // namespace

std::string encode(const Query& query) {
  std::string bytes;
  Packer out(bytes);
  out.array(query.state ? 4 : 3).uint(query.run).uint(query.step.index() + 1);
  std::visit([&](const auto& step) { pack_step(out, step); }, query.step);
  if (query.state) out.uint(*query.state);
  return bytes;
}

std::string encode(const Chunk& chunk) {
  std::string bytes;
  Packer out(bytes);
  pack_position(out.array(4), chunk.at);
  out.bytes(chunk.next_key).bytes(chunk.records);
  return bytes;
}

std::string encode(const Frames& frames) {
  std::string bytes;
  Packer(bytes).array(2).uint(static_cast<std::uint64_t>(frames.reach)).bytes(frames.frames);
  return bytes;
}

std::string encode(const Marked& marked) {
  std::string bytes;
  Packer out(bytes);
  pack_position(out.array(3), marked.mark);
  out.uint(marked.clock_ms);
  return bytes;
}

void append_state(std::string& answer, std::uint64_t state) { append_little_endian(answer, state); }

Result<std::uint64_t> take_state(std::string& answer) {
  if (answer.size() < sizeof(std::uint64_t)) return malformed_backup_message();
  const std::size_t at = answer.size() - sizeof(std::uint64_t);
  const auto state = get_little_endian<std::uint64_t>(answer, at);
  answer.resize(at);
  return state;
}

Result<Query> decode_query(std::string_view bytes) {
  Unpacker in;
  in.parse(bytes, kMaxBackupTokens);
  const std::size_t fields = in.array();
  Query query{in.uint(), read_step(in)};
  if (fields == 4) query.state = in.uint();
  if (!in.done() || fields != (query.state ? 4U : 3U)) return malformed_backup_message();
  return query;
}

Result<Chunk> decode_chunk(std::string_view bytes) {
  return decode_array<Chunk>(bytes, 4, [](Unpacker& in) {
    return Chunk{read_position(in), in.bytes(kMaxKeyBytes), in.bytes(kMaxMessageBytes)};
  });
}

Result<Frames> decode_frames(std::string_view bytes) {
  return decode_array<Frames>(bytes, 2, [](Unpacker& in) {
    return Frames{static_cast<LogReach>(in.uint(static_cast<std::uint64_t>(LogReach::unknown))),
                  in.bytes(kMaxMessageBytes)};
  });
}

Result<Marked> decode_marked(std::string_view bytes) {
  return decode_array<Marked>(bytes, 3, [](Unpacker& in) { return Marked{read_position(in), in.uint()}; });
}

}  // namespace dkv::backup
