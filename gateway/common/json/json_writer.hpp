// Writes compact JSON straight into a string, for the replies that hold keys and values. A tree would copy
// each value, and allocate for each field. The caller closes what it opens.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "messages/ids.hpp"

namespace dkv::http {

/// Each function that takes a name writes a field of the open object. Names must be plain text.
class JsonWriter {
 public:
  /// The bytes that escapes add to a text.
  static std::size_t added_by_escapes(std::string_view text);

  /// Opens the outermost object.
  explicit JsonWriter(std::size_t expected_bytes);
  JsonWriter(const JsonWriter&) = delete;
  JsonWriter& operator=(const JsonWriter&) = delete;

  /// An element of the open array.
  void open_object();
  void open_object(std::string_view name);
  void close_object() { append("}"); }
  void open_array(std::string_view name);
  void close_array() { append("]"); }

  /// An element of the open array.
  void number(std::uint64_t value) {
    separate();
    append_number(value);
  }
  void boolean(std::string_view name, bool value);
  void number(std::string_view name, std::uint64_t value);
  /// Requires ASCII that needs no escapes.
  void plain_text(std::string_view name, std::string_view value);
  /// Writes nothing, and returns false, unless the value is UTF-8 and escapes add at most so many bytes.
  bool try_text(std::string_view name, std::string_view value, std::size_t max_escape_bytes);
  /// Bytes that are not UTF-8 become U+FFFD.
  void text(std::string_view name, std::string_view value);
  /// As text if they are UTF-8, and otherwise as base64(). Like set_bytes().
  void bytes(std::string_view name, std::string_view value);
  /// The field's name gets the suffix "_b64".
  void base64(std::string_view name, std::string_view value);
  /// The field "etag": a string that holds the version in quotes.
  void etag(const Position& version);

  /// Closes the outermost object, and adds a newline.
  std::string finish() &&;

 private:
  /// Unlike std::string::append(), this is inlined, and copies a literal with a few instructions.
  void append(std::string_view bytes) {
    if (bytes.size() > static_cast<std::size_t>(end_ - next_)) grow(bytes.size());
    char* const target = next_;
    next_ += bytes.size();
    bytes.copy(target, bytes.size());
  }
  std::size_t size() const { return static_cast<std::size_t>(next_ - text_.data()); }
  void grow(std::size_t bytes);
  void separate();
  void begin_field(std::string_view name);
  void append_number(std::uint64_t value);
  bool append_escaped(std::string_view value, std::size_t max_escape_bytes);

  std::string text_;  // written up to next_
  char* next_ = nullptr;
  char* end_ = nullptr;
};

}  // namespace dkv::http
