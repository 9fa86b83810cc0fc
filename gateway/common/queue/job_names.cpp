#include "gateway/common/queue/job_names.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <random>

#include "gateway/text/utf8.hpp"
#include "messages/codec/base64.hpp"
#include "messages/operation.hpp"
#include "messages/text/duration_text.hpp"
#include "topology/access/keys.hpp"

namespace dkv::jobs {

namespace {

/// In the order of Folder.
constexpr std::array<std::string_view, 7> kFolderNames = {"ready/", "later/", "holds/", "tries/",
                                                          "dead/",  "ids/",   "errors/"};
constexpr std::size_t kTimeDigits = 16;
constexpr std::size_t kIdDigits = 24;
constexpr std::size_t kHashBytes = 16;

std::string_view folder_name(Folder folder) { return kFolderNames.at(static_cast<std::size_t>(folder)); }

bool is_decimal_digit(char c) { return c >= '0' && c <= '9'; }

std::string new_job_id() {
  thread_local std::mt19937_64 random = [] {
    std::random_device device;
    std::seed_seq seed{device(), device(), device(), device(), device(), device()};
    return std::mt19937_64(seed);
  }();
  std::string bytes(kIdDigits / 2, '\0');
  for (char& byte : bytes) byte = static_cast<char>(random());
  return to_hex(bytes);
}

std::string to_base64url(std::string_view bytes) {
  std::string text = to_base64(bytes);
  std::erase(text, '=');
  std::replace(text.begin(), text.end(), '+', '-');
  std::replace(text.begin(), text.end(), '/', '_');
  return text;
}

std::optional<std::string> from_base64url(std::string_view encoded) {
  std::string text(encoded);
  std::replace(text.begin(), text.end(), '-', '+');
  std::replace(text.begin(), text.end(), '_', '/');
  return from_base64(text.append((4 - text.size() % 4) % 4, '='));
}

/// Removes and returns what precedes the next separator.
std::string_view take_part(std::string_view& text, char separator = '.') {
  const std::string_view part = text.substr(0, text.find(separator));
  text.remove_prefix(std::min(part.size() + 1, text.size()));
  return part;
}

/// Null if the name is valid.
const char* problem_of_queue_name(std::string_view name) {
  const auto is_control = [](char c) { return static_cast<unsigned char>(c) < 0x20 || c == 0x7f; };
  if (name.empty()) return "is empty";
  if (name.size() > kMaxQueueNameBytes) return "is longer than 400 bytes";
  if (name.ends_with('/')) return "must not end with '/'";
  if (name.find_first_of("{}") != std::string_view::npos) return "must not contain braces";
  if (std::any_of(name.begin(), name.end(), is_control)) return "must not contain control characters";
  return is_utf8(name) ? nullptr : "is not valid UTF-8";
}

}  // namespace

std::optional<JobPath> JobPath::parse(std::string_view text) {
  for (const Folder folder : {Folder::ready, Folder::later, Folder::holds, Folder::tries, Folder::dead}) {
    if (!text.starts_with(folder_name(folder))) continue;
    const std::string_view name = text.substr(folder_name(folder).size());
    if (is_job_name(name)) return JobPath{folder, std::string(name)};
  }
  return std::nullopt;
}

JobPath JobPath::make(std::chrono::milliseconds delay) { return make(delay, new_job_id()); }

JobPath JobPath::make(std::chrono::milliseconds delay, std::string_view id) {
  if (delay.count() == 0) return {Folder::ready, job_name(rising_now_us(), id)};
  return {Folder::later, job_name(now_us() + static_cast<std::uint64_t>(delay.count()) * 1000, id)};
}

std::string JobPath::text() const { return std::string(folder_name(folder)).append(name); }

std::optional<Death> Death::parse(std::string_view text) {
  const std::int64_t time_us = parse_counter(take_part(text, ' ')).value_or(-1);
  const std::int64_t tries = parse_counter(take_part(text, ' ')).value_or(-1);
  if (time_us < 0 || tries < 0) return std::nullopt;
  return Death{static_cast<std::uint64_t>(time_us), static_cast<std::uint64_t>(tries), std::string(text)};
}

std::string Death::text() const {
  return std::to_string(time_us) + ' ' + std::to_string(tries) + ' ' + error;
}

Result<Queue> Queue::named(std::string_view name) {
  if (const char* problem = problem_of_queue_name(name))
    return Error{Errc::bad_request, std::string("the queue's name ") + problem};
  const std::size_t last = name.rfind('/') + 1;  // 0 without a slash
  std::string base(name.substr(0, last));
  base.append("{").append(name.substr(last)).append(kBaseEnd);
  return Queue(std::string(name), std::move(base));
}

std::optional<Queue> Queue::with_base(std::string_view key) {
  const std::size_t brace = key.find('{');
  if (brace == std::string_view::npos || !key.ends_with(kBaseEnd)) return std::nullopt;
  auto queue = named(std::string(key.substr(0, key.size() - kBaseEnd.size())).erase(brace, 1));
  return queue && queue->base() == key ? std::optional(std::move(*queue)) : std::nullopt;
}

std::string Queue::key(Folder folder, std::string_view name) const {
  std::string key;
  key.reserve(base_.size() + folder_name(folder).size() + name.size());
  key.append(base_).append(folder_name(folder)).append(name);
  return key;
}

std::string Queue::id_key(std::string_view idempotency_key, std::size_t ordinal, std::string_view job) const {
  std::string hashed(idempotency_key);
  hashed.append(1, '\0').append(std::to_string(ordinal)).append(1, '\0').append(job);
  return key(Folder::ids, to_hex(hash_token(hashed).substr(0, kHashBytes)));
}

Result<Receipt> Receipt::parse(std::string_view text) {
  std::string_view rest = text;
  const auto queue = Queue::named(from_base64url(take_part(rest)).value_or(""));
  const Folder folder = take_part(rest) == "r" ? Folder::ready : Folder::later;
  const std::string_view name = take_part(rest);
  const auto version = parse_position(rest);
  if (queue && is_job_name(name) && version) {
    Receipt receipt{*queue, {folder, std::string(name)}, *version};
    if (receipt.text() == text) return receipt;
  }
  return Error{Errc::bad_request,
               text.empty() ? "the receipt is empty"
                            : "the receipt is malformed; send the header X-Receipt of a take unchanged"};
}

std::string Receipt::text() const {
  return to_base64url(queue.name()) + (job.folder == Folder::ready ? ".r." : ".l.") + job.name + '.' +
         to_string(tries_version);
}

std::uint64_t now_us() {
  const auto time = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(time).count());
}

std::uint64_t rising_now_us() {
  static std::atomic<std::uint64_t> newest = 0;
  const std::uint64_t now = now_us();
  std::uint64_t last = newest;
  while (!newest.compare_exchange_weak(last, std::max(now, last + 1))) {
  }
  return std::max(now, last + 1);
}

bool is_job_name(std::string_view text) {
  return text.size() > kTimeDigits &&
         std::all_of(text.begin(), text.begin() + kTimeDigits, is_decimal_digit) &&
         text[kTimeDigits] == '-' && is_job_id(id_of(text));
}

std::string job_name(std::uint64_t time_us, std::string_view id) {
  std::string name = std::to_string(time_us);
  name.insert(0, kTimeDigits - std::min(name.size(), kTimeDigits), '0').append("-").append(id);
  return name;
}

std::uint64_t time_of(std::string_view name) {
  std::uint64_t time_us = 0;
  std::from_chars(name.data(), name.data() + kTimeDigits, time_us);
  return time_us;
}

std::string_view id_of(std::string_view name) { return name.substr(kTimeDigits + 1); }

bool is_job_id(std::string_view text) {
  const auto is_hex_digit = [](char c) { return is_decimal_digit(c) || (c >= 'a' && c <= 'f'); };
  return text.size() == kIdDigits && std::all_of(text.begin(), text.end(), is_hex_digit);
}

Result<std::chrono::milliseconds> read_delay(std::string_view text, std::string_view name) {
  const auto delay = parse_duration(text);
  if (delay && *delay <= kMaxJobDelay) return *delay;
  return Error{
      Errc::bad_request,
      "'" + std::string(name) +
          (delay ? "' is longer than 50 years. Is it a timestamp? Give the time from now"
                 : "' must be a duration with ms, s, m, h or d, such as 0s or 5m, of at most 50 years")};
}

Result<void> check_job_size(std::size_t bytes) {
  if (bytes <= kMaxJobBytes) return {};
  return Error{Errc::too_large,
               "a job may have at most 1 MiB; store larger data under a key, and put that key into the job"};
}

}  // namespace dkv::jobs
