#include "actors/log/log_seal.hpp"

#include <xxhash.h>

#include "messages/codec/little_endian.hpp"

namespace dkv {

namespace {
constexpr std::string_view kSealMagic = "dkvseal\n";
constexpr std::size_t kSealFinalAt = 8;
constexpr std::size_t kSealCountAt = 12;
constexpr std::size_t kSealEpochAt = 16;
constexpr std::size_t kSealSeqAt = 24;
constexpr std::size_t kSealSegmentsAt = 32;
constexpr std::size_t kSealSegmentBytes = sizeof(std::uint64_t) + kSegmentHeaderBytes;
}  // namespace

std::string encode_log_seal(const LogSeal& seal) {
  std::string out(kSealMagic);
  append_little_endian(out, static_cast<std::uint32_t>(seal.is_final));
  append_little_endian(out, static_cast<std::uint32_t>(seal.headers.size()));
  append_little_endian(out, seal.head.epoch.value);
  append_little_endian(out, seal.head.seq.value);
  for (const auto& [number, header] : seal.headers) {
    append_little_endian(out, number);
    out += encode_segment_header(header);
  }
  append_little_endian(out, static_cast<std::uint64_t>(XXH3_64bits(out.data(), out.size())));
  return out;
}

std::optional<LogSeal> decode_log_seal(std::string_view bytes) {
  if (bytes.size() < kSealSegmentsAt || !bytes.starts_with(kSealMagic)) return std::nullopt;
  const std::size_t count = get_little_endian<std::uint32_t>(bytes, kSealCountAt);
  const std::size_t end = kSealSegmentsAt + count * kSealSegmentBytes;
  if (count == 0 || bytes.size() < end + sizeof(std::uint64_t) ||
      get_little_endian<std::uint64_t>(bytes, end) != XXH3_64bits(bytes.data(), end)) {
    return std::nullopt;
  }
  LogSeal seal;
  seal.is_final = get_little_endian<std::uint32_t>(bytes, kSealFinalAt) != 0;
  seal.head = {Epoch{get_little_endian<std::uint64_t>(bytes, kSealEpochAt)},
               Seq{get_little_endian<std::uint64_t>(bytes, kSealSeqAt)}};
  for (std::size_t at = kSealSegmentsAt; at < end; at += kSealSegmentBytes) {
    const auto header = decode_segment_header(bytes.substr(at + sizeof(std::uint64_t)));
    if (!header) return std::nullopt;
    seal.headers.emplace(get_little_endian<std::uint64_t>(bytes, at), *header);
  }
  return seal;
}

}  // namespace dkv
