// Writes the values of one reply. JSON takes up to six bytes for a control character, but the budget for
// replies allows for one and a half per byte. So a reply's escapes are limited, and base64 is used beyond
// that.
#pragma once

#include <cstddef>
#include <string_view>

#include "gateway/common/json/json_writer.hpp"
#include "gateway/text/json_bytes.hpp"

namespace dkv::http {

class ValueWriter {
 public:
  /// Sets "value" or "value_b64". A UTF-8 value is text, unless escapes would add more than half to its size
  /// and exceed the reply's allowance.
  void write(JsonWriter& json, std::string_view value) {
    if (json.try_text("value", value, value.size() / 2)) return;
    is_utf8(value) && admits_escapes(value) ? json.text("value", value) : json.base64("value", value);
  }

  /// The same for a tree.
  template <class Json>
  void set(Json& json, std::string_view value) {
    if (is_utf8(value) && admits_escapes(value)) {
      json["value"] = value;
    } else {
      json["value_b64"] = to_base64(value);
    }
  }

 private:
  bool admits_escapes(std::string_view value) {
    const std::size_t added = JsonWriter::added_by_escapes(value);
    if (added <= value.size() / 2) return true;
    if (added > allowance_bytes_) return false;
    allowance_bytes_ -= added;
    return true;
  }

  std::size_t allowance_bytes_ = std::size_t{4} << 20;
};

}  // namespace dkv::http
