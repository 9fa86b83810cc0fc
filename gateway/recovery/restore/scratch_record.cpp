#include "gateway/recovery/restore/scratch_record.hpp"

#include "messages/codec/little_endian.hpp"

namespace dkv {

namespace {

template <class Int>
Int take_scratch_number(std::string_view& bytes) {
  const Int number = get_little_endian<Int>(bytes);
  bytes.remove_prefix(sizeof(Int));
  return number;
}

}  // namespace

void append_scratch_record(std::string& out, const backup::RestoredRecord& record) {
  for (const std::uint64_t number : {record.version.epoch.value, record.version.seq.value, record.ttl_ms})
    append_little_endian(out, number);
  out.push_back(static_cast<char>(record.is_leased));
  append_little_endian(out, static_cast<std::uint32_t>(record.content_type.size()));
  out.append(record.content_type).append(record.value);
}

backup::RestoredRecord read_scratch_record(std::string_view key, std::string_view bytes) {
  backup::RestoredRecord record{key};
  record.version.epoch = Epoch{take_scratch_number<std::uint64_t>(bytes)};
  record.version.seq = Seq{take_scratch_number<std::uint64_t>(bytes)};
  record.ttl_ms = take_scratch_number<std::uint64_t>(bytes);
  record.is_leased = bytes.front() != 0;
  bytes.remove_prefix(1);
  const std::size_t type_size = take_scratch_number<std::uint32_t>(bytes);
  record.content_type = bytes.substr(0, type_size);
  record.value = bytes.substr(type_size);
  return record;
}

}  // namespace dkv
