#include "gateway/server/node/bootstrap/exposure.hpp"

#include <algorithm>
#include <cctype>
#include <filesystem>
#include <fmt/core.h>
#include <string_view>
#include <unistd.h>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/small_file.hpp"
#include "gateway/text/edit_distance.hpp"

namespace dkv {

namespace {

constexpr const char* kExposureFile = "/exposure";
constexpr const char* kNeverExposed = "closed\n";
constexpr const char* kExposed = "open\n";
constexpr const char* kNodeCredentialsVariable = "DISTRIKVD_CREDENTIALS";

bool lacks_security_choice(const DaemonOptions& options) {
  return options.credentials.empty() && !options.insecure;
}

/// Up to two typing errors, or more of them after the right prefix. The DISTRIKV_ variables belong to the
/// clients.
bool resembles_credentials_variable(std::string name) {
  std::ranges::transform(name, name.begin(),
                         [](unsigned char c) { return static_cast<char>(std::toupper(c)); });
  return name.starts_with("DISTRIKVD_CRED") ||
         (!name.starts_with("DISTRIKV_") && edit_distance(name, kNodeCredentialsVariable) <= 2);
}

}  // namespace

bool is_new_folder(const std::string& data) {
  if (!DataFolder::is_taken(data)) return true;
  std::error_code code;
  for (std::filesystem::directory_iterator entry(data, code), end; !code && entry != end;
       entry.increment(code)) {
    const std::string name = entry->path().filename().string();
    if (name == DataFolder::kKeeperFolder || name == DataFolder::kFoundersFile || name.starts_with("shard-"))
      return false;
  }
  return !code;
}

bool is_confined_to_loopback(const DaemonOptions& options) {
  return lacks_security_choice(options) &&
         (is_new_folder(options.data) || text_or_empty(options.data + kExposureFile) == kNeverExposed);
}

bool has_exposure_record(const std::string& data) { return !text_or_empty(data + kExposureFile).empty(); }

Result<void> record_exposure(const std::string& data, bool is_open) {
  const std::string recorded = text_or_empty(data + kExposureFile);
  if (recorded == kExposed || (!is_open && !recorded.empty())) return {};
  return write_small_file(data + kExposureFile, is_open ? kExposed : kNeverExposed);
}

Result<void> check_credentials_variable(const DaemonOptions& options) {
  if (!lacks_security_choice(options) || !is_new_folder(options.data)) return {};
  for (char** entry = environ; *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    const std::string name(text.substr(0, text.find('=')));
    if (!resembles_credentials_variable(name)) continue;
    return Error{Errc::bad_request,
                 fmt::format("the environment variable {} {}, so this new node would be open. Set {} to the "
                             "node's credentials folder. To run without credentials, add --insecure",
                             name, name == kNodeCredentialsVariable ? "is empty" : "gives no credentials",
                             kNodeCredentialsVariable)};
  }
  return {};
}

}  // namespace dkv
