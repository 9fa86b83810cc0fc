#include "messages/codec/unpack.hpp"

#include <msgpack/null_visitor.hpp>
#include <msgpack/parse.hpp>
#include <msgpack/unpack.hpp>

namespace dkv {

namespace {
constexpr std::size_t kMaxDepth = 16;
}

class Unpacker::Visitor : public msgpack::null_visitor {
 public:
  Visitor() = default;
  Visitor(std::vector<Token>& tokens, std::size_t max_tokens) : tokens_(&tokens), room_(max_tokens) {}
  void init() {}  // the parser's init() calls it

  /// Something was in it that is in no format of ours.
  bool has_refused() const { return has_refused_; }

  bool visit_nil() { return refuse(); }
  bool visit_float32(float) { return refuse(); }
  bool visit_float64(double) { return refuse(); }
  bool visit_ext(const char*, std::uint32_t) { return refuse(); }
  bool start_map(std::uint32_t count) { return ++depth_ <= kMaxDepth && refuse(2 * std::uint64_t{count}); }
  bool end_map() { return end_array(); }
  /// Of all that are in a signed form.
  bool visit_negative_integer(std::int64_t value) {
    return value < 0 ? refuse() : visit_positive_integer(static_cast<std::uint64_t>(value));
  }

  bool visit_boolean(bool value) { return add(Type::boolean, nullptr, value ? 1 : 0); }
  bool visit_positive_integer(std::uint64_t value) { return add(Type::uint, nullptr, value); }
  bool visit_str(const char* data, std::uint32_t size) { return add(Type::bytes, data, size); }
  bool visit_bin(const char* data, std::uint32_t size) { return add(Type::bytes, data, size); }
  bool start_array(std::uint32_t count) { return ++depth_ <= kMaxDepth && add(Type::array, nullptr, count); }
  bool end_array() {
    --depth_;
    return true;
  }
  // The parser offers to keep references instead of copies; there is nothing to copy here.
  bool referenced() const { return true; }

 private:
  bool refuse(std::uint64_t elements = 0) {
    has_refused_ = true;
    return add(Type::refused, nullptr, elements);
  }
  bool add(Type type, const char* data, std::uint64_t number) {
    if (room_ == 0) return false;
    --room_;
    tokens_->emplace_back() = {type, data, number};  // in place: a copy would wait for these stores
    return true;
  }

  std::vector<Token>* tokens_ = nullptr;
  std::size_t room_ = 0;  // for further tokens
  std::size_t depth_ = 0;
  bool has_refused_ = false;
};

// flatten: else the parser makes several calls for each token.
[[gnu::flatten, gnu::noinline]] bool Unpacker::parse(std::string_view bytes, std::size_t max_tokens) {
  tokens_.clear();
  next_ = 0;
  // msgpack::parse() makes such a parser for each input, which allocates its stack.
  struct Parser {
    Visitor visitor;
    msgpack::detail::parse_helper<Visitor> steps{visitor};
  };
  thread_local Parser kept;
  Parser& parser = kept;
  parser.visitor = Visitor(tokens_, max_tokens);
  parser.steps.init();
  std::size_t offset = 0;
  ok_ = !bytes.empty() && parser.steps.execute(bytes.data(), bytes.size(), offset) == msgpack::PARSE_SUCCESS &&
        offset == bytes.size() && !parser.visitor.has_refused();
  return ok_;
}

void Unpacker::parse_start(std::string_view bytes, std::size_t tokens) {
  parse(bytes, tokens);
  ok_ = tokens_.size() == tokens;  // a refused token fails when it is read
}

std::optional<std::uint64_t> Unpacker::uint_at(std::size_t element) const {
  if (tokens_.empty() || tokens_[0].type != Type::array || tokens_[0].number <= element) return std::nullopt;
  std::size_t at = 1;
  for (std::uint64_t before = element; before > 0; ++at) {
    if (at == tokens_.size()) return std::nullopt;
    const Token& token = tokens_[at];
    const bool has_elements = token.type == Type::array || token.type == Type::refused;
    before = before - 1 + (has_elements ? token.number : 0);
  }
  if (at == tokens_.size() || tokens_[at].type != Type::uint) return std::nullopt;
  return tokens_[at].number;
}

}  // namespace dkv
