#include "gateway/common/folder/protected_file.hpp"

#include <algorithm>
#include <cstdint>
#include <xxhash.h>

#include "gateway/common/folder/small_file.hpp"
#include "messages/codec/little_endian.hpp"

namespace dkv {

namespace {

std::string with_checksum(std::string text) {
  append_little_endian(text, static_cast<std::uint64_t>(XXH3_64bits(text.data(), text.size())));
  return text;
}

std::optional<std::string> text_in_copy(const std::string& bytes) {
  std::string text = bytes.substr(0, bytes.size() - std::min(bytes.size(), sizeof(std::uint64_t)));
  if (with_checksum(text) != bytes) return std::nullopt;
  return text;
}

bool was_rewritten(const std::string& text, const std::string& before, const FileFormat& format) {
  return format.is_valid(text) && !before.starts_with(text) && !text.starts_with(before) &&
         format.is_rewrite(text, before);
}

}  // namespace

Result<ProtectedFile> read_protected(const std::string& path, const FileFormat& format) {
  using State = ProtectedFile::State;
  const auto file = read_small_file(path);
  if (file && !*file) return ProtectedFile{};
  const auto bytes = read_small_file(copy_name(path));
  const auto copy = bytes && *bytes ? text_in_copy(**bytes) : std::nullopt;
  if (copy) {
    if (file && *file == copy) return ProtectedFile{State::sound, copy};
    if (file && was_rewritten(**file, *copy, format)) return ProtectedFile{State::unprotected, *file};
    return ProtectedFile{State::damaged, copy};
  }
  if (!file) return file.error();
  if (!format.is_valid(**file)) return ProtectedFile{State::lost, *file};
  return ProtectedFile{bytes && !*bytes ? State::unprotected : State::copy_damaged, *file};
}

/// The copy first: beside a new file, the copy of a deleted one could be taken for the truth.
Result<void> write_protected(const std::string& path, const std::string& text) {
  if (auto written = write_small_file(copy_name(path), with_checksum(text)); !written) return written;
  return write_small_file(path, text);
}

std::string copy_name(const std::string& path) { return path + ".copy"; }

std::size_t differing_bytes(std::string_view a, std::string_view b) {
  std::size_t count = std::max(a.size(), b.size());
  for (std::size_t i = 0; i < std::min(a.size(), b.size()); ++i) count -= a[i] == b[i] ? 1U : 0U;
  return count;
}

}  // namespace dkv
