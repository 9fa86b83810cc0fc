// The names of queues and jobs, their keys, and receipts. README.md has the format, which the client
// libraries also write.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "messages/ids.hpp"
#include "messages/result.hpp"

namespace dkv::jobs {

/// With it, the longest key of a queue has 457 bytes.
inline constexpr std::size_t kMaxQueueNameBytes = 400;
inline constexpr std::size_t kMaxJobBytes = std::size_t{1} << 20;
inline constexpr std::chrono::milliseconds kMinJobHold{100};
inline constexpr std::chrono::milliseconds kMaxJobHold = std::chrono::hours(24);
inline constexpr std::uint32_t kMaxJobTries = 1'000'000;
/// With the workers' pauses, they last for about two and a half hours.
inline constexpr std::uint32_t kDefaultJobTries = 25;
/// The present time, mistaken for a delay, is longer.
inline constexpr std::chrono::milliseconds kMaxJobDelay = std::chrono::days(18'262);
inline constexpr std::size_t kMaxJobErrorBytes = 4096;
inline constexpr std::size_t kMaxWorkerNameBytes = 200;

enum class Folder : std::uint8_t { ready, later, holds, tries, dead, ids, errors };

/// A job's name within one of the folders.
struct JobPath {
  Folder folder = Folder::ready;
  std::string name;

  /// Nothing unless the text is FOLDER/NAME.
  static std::optional<JobPath> parse(std::string_view text);
  /// A new job, which is due after `delay`. Any thread.
  static JobPath make(std::chrono::milliseconds delay);
  /// The same for a job that has an id.
  static JobPath make(std::chrono::milliseconds delay, std::string_view id);

  /// Whether a taker may get it, now or later.
  bool is_queued() const { return folder == Folder::ready || folder == Folder::later; }
  std::string text() const;
  bool operator==(const JobPath&) const = default;
};

/// The record errors/NAME: why and when a job was set aside.
struct Death {
  /// Nothing for any other text than that of text().
  static std::optional<Death> parse(std::string_view text);
  std::string text() const;

  std::uint64_t time_us = 0;
  std::uint64_t tries = 0;
  std::string error;
};

class Queue {
 public:
  static constexpr std::string_view kPauseName = "paused";
  /// The end of base(). A queue's name has no braces.
  static constexpr std::string_view kBaseEnd = "}.queue/";

  /// Errors: bad_request.
  static Result<Queue> named(std::string_view name);
  /// Nothing unless `key` is a queue's base().
  static std::optional<Queue> with_base(std::string_view key);

  const std::string& name() const { return name_; }
  /// The prefix of all its keys.
  const std::string& base() const { return base_; }
  /// Without a `name`, the prefix of the folder.
  std::string key(Folder folder, std::string_view name = {}) const;
  std::string key(const JobPath& job) const { return key(job.folder, job.name); }
  /// The queue is paused while this key exists.
  std::string pause_key() const { return base_ + std::string(kPauseName); }
  /// Where the name of an idempotent add is kept. `ordinal`: among the adds of its batch.
  std::string id_key(std::string_view idempotency_key, std::size_t ordinal, std::string_view job) const;

 private:
  Queue(std::string name, std::string base) : name_(std::move(name)), base_(std::move(base)) {}

  std::string name_;
  std::string base_;
};

/// Identifies one try of a job. It grants nothing.
struct Receipt {
  /// Accepts only what text() writes. Errors: bad_request.
  static Result<Receipt> parse(std::string_view text);
  std::string text() const;

  Queue queue;
  JobPath job;
  Position tries_version;
};

/// The system clock, in microseconds since 1970.
std::uint64_t now_us();
/// The same, but it rises with each call in this process. Any thread.
std::uint64_t rising_now_us();

bool is_job_name(std::string_view text);
/// With an empty `id`, it sorts before all names of that time, and after the earlier ones.
std::string job_name(std::uint64_t time_us, std::string_view id);
/// These two require is_job_name().
std::uint64_t time_of(std::string_view name);
std::string_view id_of(std::string_view name);
bool is_job_id(std::string_view text);

/// `name`: of the parameter. Errors: bad_request.
Result<std::chrono::milliseconds> read_delay(std::string_view text, std::string_view name = "delay");
/// Errors: too_large.
Result<void> check_job_size(std::size_t bytes);

}  // namespace dkv::jobs
