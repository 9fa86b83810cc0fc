#include "actors/verify/range_hash.hpp"

#include <algorithm>
#include <array>
#include <string>
#include <utility>
#include <xxhash.h>

#include "messages/codec/little_endian.hpp"
#include "messages/limits.hpp"
#include "messages/reserved/kinds.hpp"

namespace dkv::verify {

namespace {

class RangeHasher {
 public:
  explicit RangeHasher(const Query& query) : query_(query), next_(query.from) { answer_.end = query.to; }

  /// The store cannot scan past a damaged record. So the range ends with it, and the next one fails.
  Result<Answer> run(ShardCopy& copy, DiskWait* wait) {
    const auto scanned = copy.records().scan(
        query_.from, CopyRecords::Direction::up, [this](const RecordView& record) { return visit(record); },
        [this](std::string_view key) { return pass(key); },
        [this](std::string_view key) { return wants(key); }, wait);
    if (!scanned) {
      if (scanned.error().code != Errc::corrupt || reading_.empty()) return scanned.error();
      next_ = std::max(next_, reading_ + '\0');
      if (next_ == query_.from) return scanned.error();
      if (is_below(next_, query_.to)) answer_.end = next_;
      answer_.damaged.push_back(std::move(reading_));
    }
    answer_.at = copy.last();
    return std::move(answer_);
  }

 private:
  /// The key itself may be damaged, and so have any length.
  bool wants(std::string_view key) {
    reading_ = key.substr(0, kMaxKeyBytes);
    return true;
  }

  bool visit(const RecordView& record) {
    if (record.key >= next_ && is_below(record.key, query_.to)) {
      // Their bytes do not count either: writers add outcomes faster than a limited rate would pass them.
      if (!traits_of_key(record.key).is_verified) return pass(record.key);
      const std::uint64_t hash = hash_record(record);
      if (!is_reserved(record.key)) ++answer_.user_keys;
      answer_.bytes += record.key.size() + record.value.size();
      answer_.hash += hash;
      if (query_.lists_keys) answer_.keys.push_back({std::string(record.key), hash});
    }
    return pass(record.key);
  }

  /// Counts a record or a deleted key. Returns whether the range goes on.
  bool pass(std::string_view key) {
    reading_.clear();
    if (!is_below(key, query_.to)) return false;
    if (key >= next_) next_.assign(key).push_back('\0');
    if (++keys_ < kMaxRangeKeys && answer_.bytes < query_.max_bytes) return true;
    answer_.end = next_;
    return false;
  }

  const Query& query_;
  Answer answer_;
  std::string next_;     // every key below it has been counted
  std::string reading_;  // the key whose checksum is being verified
  std::size_t keys_ = 0;
};

}  // namespace

std::uint64_t hash_record(const RecordView& record) {
  constexpr std::size_t kWord = sizeof(std::uint64_t);
  std::array<char, 3 * kWord> head{};
  put_little_endian(head.data(), record.version.epoch.value);
  put_little_endian(head.data() + kWord, record.version.seq.value);
  put_little_endian(head.data() + 2 * kWord, record.expires_ms);
  const std::uint64_t hash =
      XXH3_64bits_withSeed(head.data(), head.size(), XXH3_64bits(record.key.data(), record.key.size()));
  return XXH3_64bits_withSeed(record.value.data(), record.value.size(), hash);
}

Result<Answer> hash_range(ShardCopy& copy, const Query& query, DiskWait* wait) {
  return RangeHasher(query).run(copy, wait);
}

}  // namespace dkv::verify
