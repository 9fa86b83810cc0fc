#include "messages/admin/backup.hpp"

#include "messages/codec/fields.hpp"
#include "messages/codec/little_endian.hpp"
#include "messages/limits.hpp"

namespace dkv::backup {

void list_fields(auto& io, Is<ChunkQuery> auto& m) {
  io(at_most(m.from_key, kMaxKeyBytes), m.max_bytes, m.stubs_upto);
}
void list_fields(auto& io, Is<FramesQuery> auto& m) { io(m.from, m.waits); }
void list_fields(auto& io, Is<MarkQuery> auto&) { io.array(0); }
void list_fields(auto& io, Is<CheckQuery> auto& m) { io(m.mark, m.topology_version); }
void list_fields(auto& io, Is<Completed> auto& m) { io(at_most(m.unix_ms, kMaxTimeMs)); }

void list_fields(auto& io, Is<Chunk> auto& m) {
  io(m.at, at_most(m.next_key, kMaxKeyBytes), at_most(m.records, kMaxMessageBytes));
}
void list_fields(auto& io, Is<Frames> auto& m) {
  io(at_most(m.reach, LogReach::unknown), at_most(m.frames, kMaxMessageBytes));
}
void list_fields(auto& io, Is<Marked> auto& m) { io(m.mark, m.clock_ms); }

void list_fields(auto& io, Is<PlannedShard> auto& m) { io(m.shard, m.mark_state, m.check_state); }
void list_fields(auto& io, Is<CutPlan> auto& m) {
  io(m.run, m.topology_version, at_most(m.shards, kAnyCount));
}
void list_fields(auto& io, Is<CutAnswer> auto& m) {
  io(at_most(m.code, kLastErrc), at_most(m.bytes, kMaxCutStepBytes));
}
void list_fields(auto& io, Is<CutReport> auto& m) {
  io(at_most(m.marks, kAnyCount), at_most(m.checks, kAnyCount));
  io.require(m.marks.size() == m.checks.size());
}

namespace {

constexpr std::size_t kMaxBackupTokens = 9;
// A report has six for each of up to 1,024 shards.
constexpr std::size_t kMaxCutTokens = 8192;

Error malformed_backup_message() { return {Errc::bad_request, "the backup message is malformed"}; }

}  // namespace

std::string encode(const Query& query) {
  std::string bytes;
  Packer out(bytes);
  out.array(query.state ? 4 : 3).uint(query.run).uint(query.step.index() + 1);
  std::visit([&](const auto& step) { FieldWriter(out).elements(step); }, query.step);
  if (query.state) out.uint(*query.state);
  return bytes;
}

std::string encode(const Chunk& chunk) { return encode_fields(chunk); }
std::string encode(const Frames& frames) { return encode_fields(frames); }
std::string encode(const Marked& marked) { return encode_fields(marked); }
std::string encode(const CutPlan& plan) { return encode_fields(plan); }
std::string encode(const CutReport& report) { return encode_fields(report); }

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
  Query query{in.uint()};
  read_alternative(in, in.uint(), query.step);
  if (fields == 4) query.state = in.uint();
  if (!in.done() || fields != (query.state ? 4U : 3U)) return malformed_backup_message();
  return query;
}

Result<Chunk> decode_chunk(std::string_view bytes) {
  return decode_fields<Chunk>(bytes, kMaxBackupTokens, malformed_backup_message());
}

Result<Frames> decode_frames(std::string_view bytes) {
  return decode_fields<Frames>(bytes, kMaxBackupTokens, malformed_backup_message());
}

Result<Marked> decode_marked(std::string_view bytes) {
  return decode_fields<Marked>(bytes, kMaxBackupTokens, malformed_backup_message());
}

Result<CutPlan> decode_cut_plan(std::string_view bytes) {
  return decode_fields<CutPlan>(bytes, kMaxCutTokens, malformed_backup_message());
}

Result<CutReport> decode_cut_report(std::string_view bytes) {
  return decode_fields<CutReport>(bytes, kMaxCutTokens, malformed_backup_message());
}

}  // namespace dkv::backup
