#include "messages/release_number.hpp"

#include <charconv>

namespace dkv {

std::optional<ReleaseNumber> parse_release(std::string_view text) {
  ReleaseNumber release;
  std::string_view separator;
  for (std::uint32_t& number : release.numbers) {
    if (!text.starts_with(separator)) return std::nullopt;
    const char* end = text.data() + text.size();
    const auto [rest, error] = std::from_chars(text.data() + separator.size(), end, number);
    if (error != std::errc{}) return std::nullopt;
    text = {rest, end};
    separator = ".";
  }
  return release;
}

std::string to_string(const ReleaseNumber& release) {
  const auto& numbers = release.numbers;
  return std::to_string(numbers[0]) + '.' + std::to_string(numbers[1]) + '.' + std::to_string(numbers[2]);
}

bool is_unsupported_release(const Result<NodeStatus>& status) {
  if (!status) return status.error().code == Errc::bad_request;
  const auto release = parse_release(status->version);
  return release && *release < kOldestSupportedRelease;
}

}  // namespace dkv
