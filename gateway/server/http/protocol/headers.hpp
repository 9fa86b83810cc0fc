// The header lines of an answer, as they are sent. Those of a key's answer need no allocation.
#pragma once

#include <algorithm>
#include <array>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace dkv::http {

class Headers {
 public:
  using Field = std::pair<std::string_view, std::string_view>;

  Headers() = default;
  Headers(std::initializer_list<Field> fields);

  /// REQUIRES: neither has a line break, or points into these headers.
  void add(std::string_view name, std::string_view value) {
    char* next = extend(name.size() + value.size() + 4);
    next = std::copy_n(name.data(), name.size(), next);
    next = std::copy_n(": ", 2, next);
    next = std::copy_n(value.data(), value.size(), next);
    std::copy_n("\r\n", 2, next);
  }
  void remove(std::string_view name);

  // The views are valid until the next change.
  /// Each line ends with CRLF.
  std::string_view text() const { return {size_ <= short_.size() ? short_.data() : long_.data(), size_}; }
  std::vector<Field> fields() const;
  /// Empty if there is no such header.
  std::string_view find(std::string_view name) const;

 private:
  char* extend(std::size_t bytes) {
    const std::size_t start = std::exchange(size_, size_ + bytes);
    return size_ <= short_.size() ? short_.data() + start : extend_long(start);
  }
  char* extend_long(std::size_t start);

  std::size_t size_ = 0;
  std::array<char, 192> short_;  // the first size_ bytes, while they fit
  std::string long_;
};

}  // namespace dkv::http
