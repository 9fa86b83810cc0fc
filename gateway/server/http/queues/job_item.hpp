// One job with its records, as the lists and a search show it.
#pragma once

#include <array>
#include <cstdint>
#include <span>
#include <string_view>

#include "gateway/common/json/value_writer.hpp"
#include "gateway/common/queue/job_requests.hpp"

namespace dkv::http {

enum class JobState : std::uint8_t { ready, held, delayed, dead };
inline constexpr std::array<std::string_view, 4> kJobStateNames{"ready", "held", "delayed", "dead"};

class JobItem {
 public:
  /// A batch can read so many. Each takes up to three gets, and two content types.
  static constexpr std::size_t kMaxPerBatch = kMaxOperations / 5;

  static void add_read(jobs::RequestBuilder& batch, const jobs::Queue& queue, const jobs::JobPath& job,
                       bool with_value);
  /// `read`: the results of add_read(). Both must outlive it.
  JobItem(const jobs::JobPath& job, std::span<const OperationResult> read) : job_(job), read_(read) {}

  bool exists() const { return read_[jobs::kJobResult].code == Errc::ok; }
  bool is_held() const { return !is_dead() && read_.back().code == Errc::ok; }
  JobState state(std::uint64_t now_us) const;
  /// Writes its fields into an open object. Returns the bytes of its value and its error.
  std::size_t write(JsonWriter& json, ValueWriter& values, std::size_t preview_bytes) const;

 private:
  bool is_dead() const { return job_.folder == jobs::Folder::dead; }

  const jobs::JobPath& job_;
  std::span<const OperationResult> read_;  // the job, its tries and its hold; or the job and its error
};

}  // namespace dkv::http
