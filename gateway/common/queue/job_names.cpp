#include "gateway/common/queue/job_names.hpp"

#include <algorithm>
#include <array>
#include <atomic>
#include <charconv>
#include <random>

#include "gateway/text/utf8.hpp"
#include "messages/codec/base64.hpp"
#include "messages/operation.hpp"
#include "topology/access/keys.hpp"

namespace dkv::jobs {

namespace {

/// In the order of Folder.
constexpr std::array<std::string_view, 6> kFolderNames = {"ready/", "later/", "holds/",
                                                          "tries/", "dead/",  "ids/"};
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

/// Removes and returns what precedes the next dot.
std::string_view take_receipt_part(std::string_view& text) {
  const std::string_view part = text.substr(0, text.find('.'));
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

JobPath JobPath::make(std::chrono::milliseconds delay) {
  if (delay.count() == 0) return {Folder::ready, job_name(rising_now_us(), new_job_id())};
  return {Folder::later, job_name(now_us() + static_cast<std::uint64_t>(delay.count()) * 1000, new_job_id())};
}

std::string JobPath::text() const { return std::string(folder_name(folder)).append(name); }

Result<Queue> Queue::named(std::string_view name) {
  if (const char* problem = problem_of_queue_name(name))
    return Error{Errc::bad_request, std::string("the queue's name ") + problem};
  const std::size_t last = name.rfind('/') + 1;  // 0 without a slash
  std::string base(name.substr(0, last));
  base.append("{").append(name.substr(last)).append("}.queue/");
  return Queue(std::string(name), std::move(base));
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
  const auto queue = Queue::named(from_base64url(take_receipt_part(rest)).value_or(""));
  const Folder folder = take_receipt_part(rest) == "r" ? Folder::ready : Folder::later;
  const std::string_view name = take_receipt_part(rest);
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

std::optional<std::chrono::milliseconds> parse_time_span(std::string_view text) {
  for (const std::string_view zero : {"0", "0ms", "0s", "0m", "0h", "0d"}) {
    if (text == zero) return std::chrono::milliseconds(0);
  }
  const auto ttl = parse_ttl(text);
  if (!ttl || ttl->kind != Ttl::Kind::limited) return std::nullopt;
  return std::chrono::milliseconds(ttl->ms);
}

Result<std::chrono::milliseconds> read_delay(std::string_view text) {
  if (const auto delay = parse_time_span(text)) return *delay;
  return Error{Errc::bad_request,
               "'delay' must be a duration with ms, s, m, h or d, such as 0s or 5m, of at most 100 years"};
}

Result<void> check_job_size(std::size_t bytes) {
  if (bytes <= kMaxJobBytes) return {};
  return Error{Errc::too_large,
               "a job may have at most 1 MiB; store larger data under a key, and put that key into the job"};
}

}  // namespace dkv::jobs
