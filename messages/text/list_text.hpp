// Lists and counts in messages for people.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <utility>

namespace dkv {

/// The items, with `separator` between them. `text_of` is a function or a member that gives an item's text.
template <class Items, class TextOf = std::identity>
std::string join(const Items& items, std::string_view separator, TextOf text_of = {}) {
  std::string text;
  std::string_view before;
  for (const auto& item : items)
    text.append(std::exchange(before, separator)).append(std::invoke(text_of, item));
  return text;
}

/// Builds such a list step by step: appends `item`, after `separator` unless `text` is empty.
inline void join_to(std::string& text, std::string_view separator, std::string_view item) {
  text.append(text.empty() ? "" : separator).append(item);
}

/// "1 slot", "2 slots". Pass `plural` if it is not `singular` with an s.
inline std::string counted(std::uint64_t count, const std::string& singular, const std::string& plural = {}) {
  return std::to_string(count) + ' ' + (count == 1 ? singular : plural.empty() ? singular + 's' : plural);
}

}  // namespace dkv
