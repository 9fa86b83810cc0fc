// Encodes and decodes a struct from one list of its fields, which is a function in the struct's namespace:
//
//   void list_fields(auto& io, Is<Chunk> auto& m) { io(m.shard, m.at, at_most(m.key, kMaxKeyBytes)); }
//
// The struct becomes a msgpack array. A field may be a bool, a 64-bit integer, a StrongId, a Position (two
// elements), or a struct with a list of its own. Strings, vectors and enums compile only with a limit, which
// the reader enforces. A list with optional fields starts its array itself, and then calls io.elements().
// Include this header only from a codec's source file.
#pragma once

#include <algorithm>
#include <array>
#include <concepts>
#include <cstdint>
#include <limits>
#include <optional>
#include <string>
#include <type_traits>
#include <variant>
#include <vector>

#include "messages/codec/pack_position.hpp"
#include "messages/limits.hpp"
#include "messages/node_health.hpp"
#include "messages/peer/attempt.hpp"
#include "messages/peer/ballot.hpp"
#include "messages/planned_write.hpp"
#include "messages/quota.hpp"
#include "messages/result.hpp"
#include "messages/user.hpp"

namespace dkv {

/// The longest name of a node, a shard or an endpoint.
inline constexpr std::size_t kMaxWireNameBytes = 1024;
/// For a vector that only the parser's limit on tokens bounds.
inline constexpr std::size_t kAnyCount = SIZE_MAX;

/// `Struct`, const or not: the writer and the reader use the same list.
template <class Actual, class Struct>
concept Is = std::same_as<std::remove_const_t<Actual>, Struct>;

/// Starts the list of a peer message: the feature that its receiver needs. It is not encoded.
struct Feature {
  std::uint64_t number = 0;
};

template <class Field>
struct Limited {
  Field& field;
  std::uint64_t max = 0;
  bool is_text = false;
  std::size_t max_element_bytes = 0;  // of a vector of strings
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

template <class Field>
Limited<Field> wire_name(Field& field) {
  return text_of_at_most(field, kMaxWireNameBytes);
}

/// Vectors of bin and of str.
template <class Field>
Limited<Field> strings_of_at_most(Field& field, std::size_t max_count, std::size_t max_bytes) {
  return {field, max_count, false, max_bytes};
}
template <class Field>
Limited<Field> texts_of_at_most(Field& field, std::size_t max_count, std::size_t max_bytes) {
  return {field, max_count, true, max_bytes};
}

/// The value of an optional field that is known to be on the wire. The reader creates it.
template <class Value>
const Value& present(const std::optional<Value>& field) {
  DKV_ASSERT(field.has_value());
  return *field;
}
template <class Value>
Value& present(std::optional<Value>& field) {
  return field.emplace();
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
    array(kArraySize<Fields...>);
    elements(fields...);
  }
  void elements(const auto&... fields) { (write(fields), ...); }
  void array(std::size_t count) { out_.array(count); }
  std::size_t varying_array(std::size_t count) {
    array(count);
    return count;
  }
  void require(bool) {}

 private:
  void write(Feature) {}
  void write(bool value) { out_.boolean(value); }
  void write(std::uint64_t value) { out_.uint(value); }
  /// No format has negative integers: they become 0.
  void write(std::int64_t value) { out_.uint(static_cast<std::uint64_t>(std::max<std::int64_t>(value, 0))); }
  void write(const Position& position) { pack_position(out_, position); }
  void write(Limited<const std::string_view> view) { out_.bytes(view.field); }
  void write(Limited<const std::string> one) { one.is_text ? out_.text(one.field) : out_.bytes(one.field); }
  void write(Limited<const std::vector<std::string>> list) {
    out_.array(list.field.size());
    for (const std::string& one : list.field) list.is_text ? out_.text(one) : out_.bytes(one);
  }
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
    array(kArraySize<std::remove_reference_t<Fields>...>);
    elements(fields...);
  }
  /// Fields of an array that has been started.
  void elements(auto&&... fields) { (read(fields), ...); }
  /// Starts an array of exactly `count` elements.
  void array(std::size_t count) { in_.array(count); }
  /// Starts an array and returns its size, which the list must check. Only the writer uses the argument.
  std::size_t varying_array(std::size_t = 0) { return in_.array(); }
  /// For a rule about several fields. Call it after them.
  void require(bool holds) {
    if (!holds) in_.fail();
  }

 private:
  void read(Feature) {}
  void read(bool& value) { value = in_.boolean(); }
  void read(std::uint64_t& value) { value = in_.uint(); }
  void read(std::int64_t& value) { value = static_cast<std::int64_t>(in_.uint(INT64_MAX)); }
  void read(Position& position) { position = read_position(in_); }
  void read(Limited<std::string_view> view) { view.field = in_.bytes(view.max); }
  void read(Limited<std::string> one) { one.field = std::string(in_.bytes(one.max)); }
  void read(Limited<std::vector<std::string>> list) {
    const std::size_t count = in_.array();
    require(count <= list.max);
    for (std::size_t i = 0; i < count && in_.ok(); ++i)
      list.field.emplace_back(in_.bytes(list.max_element_bytes));
  }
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

template <class Struct>
Struct read_fields(Unpacker& in) {
  Struct value;
  FieldReader(in).elements(value);
  return value;
}

/// Reads the alternative with this number. The first one is 1.
template <class... Kinds>
void read_alternative(Unpacker& in, std::uint64_t number, std::variant<Kinds...>& into) {
  using Reader = std::variant<Kinds...> (*)(Unpacker&);
  static constexpr std::array<Reader, sizeof...(Kinds)> kKindReaders{
      [](Unpacker& from) { return std::variant<Kinds...>(read_fields<Kinds>(from)); }...};
  if (number == 0 || number > kKindReaders.size()) return in.fail();
  into = kKindReaders[number - 1](in);
}

std::string encode_fields(const auto& value) {
  std::string bytes;
  Packer out(bytes);
  FieldWriter(out).elements(value);
  return bytes;
}

/// Returns `malformed` unless `bytes` are exactly one Struct of at most `max_tokens` tokens.
template <class Struct>
Result<Struct> decode_fields(std::string_view bytes, std::size_t max_tokens, const Error& malformed) {
  Unpacker in;
  in.parse(bytes, max_tokens);
  auto value = read_fields<Struct>(in);
  if (!in.done()) return malformed;
  return value;
}

// The lists of the types that are not part of a single format.

void list_fields(auto& io, Is<Ballot> auto& m) { io(m.counter, m.node, m.process); }
void list_fields(auto& io, Is<EpochRange> auto& m) {
  const std::size_t count = io.varying_array(m.name != 0 ? 5 : 3);
  io.elements(m.epoch, m.first, m.last);
  if (count == 5) io.elements(m.name, m.is_cut);
  io.require(count == (m.name != 0 ? 5 : 3));
}
void list_fields(auto& io, Is<AttemptId> auto& m) { io(m.shard, m.epoch, m.number); }
void list_fields(auto& io, Is<LockTicket> auto& m) { io(m.counter, m.shard); }
void list_fields(auto& io, Is<IntentVersion> auto& m) {
  io(m.slot, m.version);
  io.require(m.slot.value < kWireSlots);
}
void list_fields(auto& io, Is<WrittenVersion> auto& m) {
  io(at_most(m.operation, kMaxOperations), m.version);
}
void list_fields(auto& io, Is<LeaseId> auto& m) {
  io(m.slot, m.version, at_most(m.ttl_ms, kMaxLeaseMs));
  io.require(m.slot.value < kWireSlots);
}
void list_fields(auto& io, Is<NodeVerdict> auto& m) {
  io(m.node, at_most(m.ailment, Ailment::closed_rpc), at_most(m.percent, 100));
}
void list_fields(auto& io, Is<NodeHealth> auto& m) {
  io(m.disk_bytes, m.free_bytes, at_most(m.verdicts, kMaxNodeVerdicts));
}
void list_fields(auto& io, Is<Quota> auto& m) { io(at_most(m.prefix, kMaxKeyBytes), m.max_bytes, m.evicts); }
void list_fields(auto& io, Is<Grant> auto& m) {
  io(at_most(m.prefix, kMaxKeyBytes), at_most(m.access, Access::write));
}
void list_fields(auto& io, Is<User> auto& m) {
  const auto fields = [&]() -> std::size_t { return m.expires_at_s == 0 ? 5 : 6; };
  const std::size_t count = io.varying_array(fields());
  io.elements(wire_name(m.name), at_most(m.role, UserRole::admin), at_most(m.grants, kMaxGrants),
              at_most(m.token_hash, kTokenHashBytes), text_of_at_most(m.public_key, kCurveKeyBytes));
  if (count == 6) io.elements(at_most(m.expires_at_s, kLatestExpiry));
  io.require(count == fields());
}

}  // namespace dkv
