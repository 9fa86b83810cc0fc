#include "gateway/common/queue/last_error.hpp"

#include "gateway/text/utf8.hpp"
#include "messages/content_type.hpp"

namespace dkv::jobs {

namespace {

constexpr std::string_view kErrorTypeStart = "text/plain;error=\"";
constexpr std::size_t kMaxCharacterBytes = 4;

/// One byte if `text` does not start with UTF-8.
std::string_view first_character(std::string_view text) {
  for (std::size_t bytes = 1; bytes <= kMaxCharacterBytes; ++bytes) {
    if (is_utf8(text.substr(0, bytes))) return text.substr(0, bytes);
  }
  return text.substr(0, 1);
}

std::string in_quoted_string(std::string_view character) {
  std::string quoted = character == "\"" || character == "\\" ? "\\" : "";
  quoted += character;
  return is_content_type(std::string(kErrorTypeStart) + quoted) ? quoted : "?";
}

}  // namespace

std::string type_of_error(std::string_view error) {
  const std::size_t start = error.find_first_not_of(" \t\r\n");
  if (start == std::string_view::npos) return {};
  std::string type(kErrorTypeStart);
  for (error = error.substr(start, error.find_first_of("\r\n", start) - start); !error.empty();) {
    const std::string_view character = first_character(error);
    const std::string quoted = in_quoted_string(character);
    if (type.size() + quoted.size() >= kMaxContentTypeBytes) break;
    type += quoted;
    error.remove_prefix(character.size());
  }
  return type + '"';
}

std::string error_in_type(std::string_view type) {
  std::string error;
  if (!type.starts_with(kErrorTypeStart)) return error;
  for (std::size_t at = kErrorTypeStart.size(); at + 1 < type.size(); ++at) {
    if (type[at] == '\\') ++at;
    error += type[at];
  }
  return error;
}

}  // namespace dkv::jobs
