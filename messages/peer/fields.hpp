// Encodes and decodes a struct from one list of its fields, which is a function in this namespace:
//
//   void list_fields(auto& io, Is<Chunk> auto& m) { io(m.shard, m.at, at_most(m.key, kMaxKeyBytes)); }
//
// The struct becomes a msgpack array. A field may be a bool, an integer, a StrongId, a Position (two
// elements), a Ballot, or a struct with a list of its own. Strings, vectors and enums compile only with a
// limit, which the reader enforces. Include this header only from a codec's source file.
#pragma once

#include <concepts>
#include <cstdint>
#include <limits>
#include <string>
#include <type_traits>
#include <vector>

#include "messages/codec/pack_position.hpp"
#include "messages/peer/pack_ballot.hpp"

namespace dkv::peer {

/// `Struct`, const or not: the writer and the reader use the same list.
template <class Actual, class Struct>
concept Is = std::same_as<std::remove_const_t<Actual>, Struct>;

/// Starts the list of a message: the feature that its receiver needs. It is not encoded.
struct Feature {
  std::uint64_t number = 0;
};

template <class Field>
struct Limited {
  Field& field;
  std::uint64_t max = 0;
  bool is_text = false;
};

/// Limits the value of an integer or enum, or the size of a string or vector.
template <class Field, class Max>
Limited<Field> at_most(Field& field, Max max) {
  return {field, static_cast<std::uint64_t>(max)};
}

/// A string that is written as str instead of bin.
template <class Field>
Limited<Field> text_of_at_most(Field& field, std::size_t max_bytes) {
  return {field, max_bytes, true};
}

template <class... Fields>
inline constexpr std::size_t kArraySize = ((Is<Fields, Position>  ? 2U
                                            : Is<Fields, Feature> ? 0U
                                                                  : 1U) +
                                           ...);

class FieldWriter {
 public:
  explicit FieldWriter(Packer& out) : out_(out) {}

  template <class... Fields>
  void operator()(const Fields&... fields) {
    out_.array(kArraySize<Fields...>);
    (write(fields), ...);
  }
  void require(bool) {}

 private:
  void write(Feature) {}
  void write(bool value) { out_.boolean(value); }
  void write(std::uint64_t value) { out_.uint(value); }
  void write(const Position& position) { pack_position(out_, position); }
  void write(const Ballot& ballot) { pack_ballot(out_, ballot); }
  void write(Limited<const std::string> one) { one.is_text ? out_.text(one.field) : out_.bytes(one.field); }
  template <class Tag, class Int>
  void write(StrongId<Tag, Int> id) {
    out_.uint(id.value);
  }
  template <class Number>
  void write(Limited<Number> number) {
    out_.uint(static_cast<std::uint64_t>(number.field));
  }
  template <class Element>
  void write(Limited<const std::vector<Element>> list) {
    out_.array(list.field.size());
    for (const Element& element : list.field) write(element);
  }
  template <class Struct>
  void write(const Struct& nested) {
    list_fields(*this, nested);
  }

  Packer& out_;
};

/// Errors stick to the Unpacker.
class FieldReader {
 public:
  explicit FieldReader(Unpacker& in) : in_(in) {}

  template <class... Fields>
  void operator()(Fields&&... fields) {
    in_.array(kArraySize<std::remove_reference_t<Fields>...>);
    (read(fields), ...);
  }
  /// For a rule about several fields. Call it after them.
  void require(bool holds) {
    if (!holds) in_.fail();
  }

 private:
  void read(Feature) {}
  void read(bool& value) { value = in_.boolean(); }
  void read(std::uint64_t& value) { value = in_.uint(); }
  void read(Position& position) { position = read_position(in_); }
  void read(Ballot& ballot) { ballot = read_ballot(in_); }
  void read(Limited<std::string> one) { one.field = std::string(in_.bytes(one.max)); }
  template <class Tag, class Int>
  void read(StrongId<Tag, Int>& id) {
    id.value = static_cast<Int>(in_.uint(std::numeric_limits<Int>::max()));
  }
  template <class Number>
  void read(Limited<Number> number) {
    number.field = static_cast<Number>(in_.uint(number.max));
  }
  template <class Element>
  void read(Limited<std::vector<Element>> list) {
    const std::size_t count = in_.array();
    require(count <= list.max);
    for (std::size_t i = 0; i < count && in_.ok(); ++i) read(list.field.emplace_back());
  }
  template <class Struct>
  void read(Struct& nested) {
    list_fields(*this, nested);
  }

  Unpacker& in_;
};

}  // namespace dkv::peer
