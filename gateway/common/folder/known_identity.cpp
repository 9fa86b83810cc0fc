#include "gateway/common/folder/known_identity.hpp"

#include <charconv>
#include <utility>

#include "gateway/common/folder/data_folder.hpp"
#include "messages/limits.hpp"

namespace dkv {

namespace {

constexpr std::string_view kSiteLabel = "site ";

StoredIdentity stored_part(const ClusterIdentity& identity) {
  return {identity.founders, identity.lineage.site};
}

std::string founders_text(const StoredIdentity& identity) {
  std::string text = identity.site == 0 ? "" : std::string(kSiteLabel) + incarnation_text(identity.site);
  for (const std::uint64_t founder : identity.founders) text += incarnation_text(founder);
  return text;
}

/// Empty if the text is invalid.
StoredIdentity parse_founders(std::string_view text) {
  const std::size_t line = incarnation_text(0).size();
  const bool has_site = text.starts_with(kSiteLabel);
  const std::string_view lines = text.substr(has_site ? kSiteLabel.size() : 0);
  Founders numbers(lines.size() / line);
  for (std::size_t i = 0; i < numbers.size(); ++i)
    std::from_chars(lines.data() + i * line, lines.data() + (i + 1) * line, numbers[i], 16);
  if (numbers.empty()) return {};
  const StoredIdentity found{Founders(numbers.begin() + (has_site ? 1 : 0), numbers.end()),
                             has_site ? numbers[0] : 0};
  return found.founders.size() <= kMaxFounders && founders_text(found) == text ? found : StoredIdentity{};
}

}  // namespace

// Older releases do not know the file.
const FileFormat kFoundersFormat{
    .is_valid = [](std::string_view text) { return parse_founders(text) != StoredIdentity{}; },
    .is_rewrite = [](std::string_view, std::string_view) { return false; }};

Result<StoredIdentity> read_founders_file(const std::string& data) {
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
  return stored_part(std::exchange(identity_, identity)) != stored_part(identity);
}

Result<void> KnownIdentity::save() {
  const StoredIdentity current = stored_part(get());
  if (current == saved_) return {};
  if (const auto stored = read_founders_file(data_); !stored || *stored != current) {
    auto written = write_protected(data_ + "/" + DataFolder::kFoundersFile, founders_text(current));
    if (!written) return written;
  }
  saved_ = current;
  return {};
}

}  // namespace dkv
