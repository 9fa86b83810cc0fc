#include "messages/result.hpp"

#include <array>
#include <cstdio>
#include <cstdlib>

namespace dkv {

std::string_view name_of(Errc code) {
  static constexpr std::array<std::string_view, static_cast<std::size_t>(kLastErrc) + 1> kNames{
      "ok",
      "not_found",
      "moved",
      "bad_request",
      "too_large",
      "wrong_version",
      "overloaded",
      "unavailable",
      "unknown_outcome",
      "disk_full",
      "io_error",
      "corrupt",
      "in_use",
      "internal",
      "condition_failed",
      "not_a_counter",
      "aborted",
      "reused",
      "unauthenticated",
      "forbidden",
      "lease_ended",
      "repeat"};
  static_assert(!kNames.back().empty(), "every Errc needs a name, in the order of their numbers");
  return code <= kLastErrc ? kNames[static_cast<std::size_t>(code)] : "unknown_error";
}

namespace detail {

void assertion_failed(const char* expression, const char* file, int line) {
  std::fprintf(stderr, "distri-kv: assertion failed: %s at %s:%d\n", expression, file, line);
  std::abort();
}

}  // namespace detail
}  // namespace dkv
