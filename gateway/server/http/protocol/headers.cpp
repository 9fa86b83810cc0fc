#include "gateway/server/http/protocol/headers.hpp"

namespace dkv::http {

Headers::Headers(std::initializer_list<Field> fields) {
  for (const auto& [name, value] : fields) add(name, value);
}

void Headers::remove(std::string_view name) {
  Headers kept;
  for (const Field& field : fields()) {
    if (field.first != name) kept.add(field.first, field.second);
  }
  *this = std::move(kept);
}

std::vector<Headers::Field> Headers::fields() const {
  std::vector<Field> all;
  for (std::string_view rest = text(); !rest.empty();) {
    const std::string_view line = rest.substr(0, rest.find("\r\n"));
    const std::size_t colon = line.find(':');
    all.emplace_back(line.substr(0, colon), line.substr(colon + 2));
    rest.remove_prefix(line.size() + 2);
  }
  return all;
}

std::string_view Headers::find(std::string_view name) const {
  for (const Field& field : fields()) {
    if (field.first == name) return field.second;
  }
  return {};
}

[[gnu::noinline]] char* Headers::extend_long(std::size_t start) {
  if (start <= short_.size()) long_.assign(short_.data(), start);
  long_.resize(size_);
  return long_.data() + start;
}

}  // namespace dkv::http
