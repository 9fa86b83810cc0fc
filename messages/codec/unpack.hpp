// Reading msgpack that may be hostile. msgpack-c parses (its visitor allocates nothing that a header
// merely claims); what it finds becomes a flat, bounded list of tokens, which a codec then reads in
// order, checking every size and type as it goes.
//
// Errors stick: after the first, every read returns zero or empty, and ok() is false. So a codec reads
// all its fields and asks once. Views point into the parsed bytes and die with them.
#pragma once

#include <cstdint>
#include <optional>
#include <string_view>
#include <vector>

namespace dkv {

class Unpacker {
 public:
  /// Parses exactly one msgpack value that must span all of `bytes`, of at most `max_tokens` tokens and
  /// 16 levels. Maps, nil, floats, negative numbers and extensions are refused: no format of ours has them.
  /// May be called again on another input; the token list's memory is reused.
  bool parse(std::string_view bytes, std::size_t max_tokens);
  /// Parses only the first `tokens` tokens. The elements of an array among them may not exist.
  void parse_start(std::string_view bytes, std::size_t tokens);
  /// An unsigned integer among the elements of the array that the input is, however wrong all others are: as
  /// far as the input could be parsed. Reads nothing.
  std::optional<std::uint64_t> uint_at(std::size_t element) const;

  /// The element count of an array that starts here. All its elements are known to exist.
  std::size_t array();
  /// An array of exactly `count` elements; anything else is an error.
  void array(std::size_t count);
  std::uint64_t uint();
  /// An unsigned integer of at most `max`.
  std::uint64_t uint(std::uint64_t max);
  bool boolean();
  /// A bin or a str of at most `max_size` bytes.
  std::string_view bytes(std::size_t max_size);

  /// Marks the input as wrong, for rules that the codec alone knows.
  void fail() { ok_ = false; }
  bool ok() const { return ok_; }
  /// True when nothing went wrong and every token was read.
  bool done() const { return ok_ && next_ == tokens_.size(); }

 private:
  enum class Type : std::uint8_t { array, uint, boolean, bytes, refused };
  struct Token {
    Type type;
    const char* data;
    std::uint64_t number;  // value, element count (of what is refused too) or byte count
  };
  class Visitor;

  const Token* take(Type type);

  std::vector<Token> tokens_;
  std::size_t next_ = 0;
  bool ok_ = false;
};

// Inline: a call for each field takes longer than reading it.

inline const Unpacker::Token* Unpacker::take(Type type) {
  if (!ok_ || next_ == tokens_.size() || tokens_[next_].type != type) {
    ok_ = false;
    return nullptr;
  }
  return &tokens_[next_++];
}

inline std::size_t Unpacker::array() {
  const Token* token = take(Type::array);
  return token ? static_cast<std::size_t>(token->number) : 0;
}

inline void Unpacker::array(std::size_t count) {
  if (array() != count) ok_ = false;
}

inline std::uint64_t Unpacker::uint() {
  const Token* token = take(Type::uint);
  return token ? token->number : 0;
}

inline std::uint64_t Unpacker::uint(std::uint64_t max) {
  const std::uint64_t value = uint();
  if (value <= max) return value;
  ok_ = false;
  return 0;
}

inline bool Unpacker::boolean() {
  const Token* token = take(Type::boolean);
  return token != nullptr && token->number != 0;
}

inline std::string_view Unpacker::bytes(std::size_t max_size) {
  const Token* token = take(Type::bytes);
  if (token == nullptr) return {};
  if (token->number > max_size) {
    ok_ = false;
    return {};
  }
  return {token->data, static_cast<std::size_t>(token->number)};
}

}  // namespace dkv
