#include "gateway/node/folder/known_identity.hpp"

#include <charconv>
#include <utility>

#include "gateway/node/folder/data_folder.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

std::string founders_text(const Founders& founders) {
  std::string text;
  for (const std::uint64_t founder : founders) text += incarnation_text(founder);
  return text;
}

/// Empty if the text is invalid.
Founders parse_founders(std::string_view text) {
  const std::size_t line = incarnation_text(0).size();
  Founders founders(text.size() / line);
  for (std::size_t i = 0; i < founders.size(); ++i)
    std::from_chars(text.data() + i * line, text.data() + (i + 1) * line, founders[i], 16);
  return founders.size() <= kMaxFounders && founders_text(founders) == text ? founders : Founders{};
}

}  // namespace

// Older releases do not know the file.
const FileFormat kFoundersFormat{
    .is_valid = [](std::string_view text) { return !parse_founders(text).empty(); },
    .is_rewrite = [](std::string_view, std::string_view) { return false; }};

Result<Founders> read_founders_file(const std::string& data) {
  const auto found = read_protected(data + "/" + DataFolder::kFoundersFile, kFoundersFormat);
  if (!found) return found.error();
  return parse_founders(found->text.value_or(""));
}

ClusterIdentity KnownIdentity::get() const {
  const std::lock_guard lock(mutex_);
  return identity_;
}

bool KnownIdentity::set(const ClusterIdentity& identity) {
  const std::lock_guard lock(mutex_);
  return std::exchange(identity_, identity).founders != identity.founders;
}

Result<void> KnownIdentity::save() {
  const Founders founders = get().founders;
  if (founders == saved_) return {};
  if (const auto stored = read_founders_file(data_); !stored || *stored != founders) {
    auto written = write_protected(data_ + "/" + DataFolder::kFoundersFile, founders_text(founders));
    if (!written) return written;
  }
  saved_ = founders;
  return {};
}

}  // namespace dkv
