#include "gateway/cli/access/token_copies.hpp"

#include <set>

#include "gateway/cli/access/credentials_folder.hpp"
#include "gateway/cli/console.hpp"

namespace dkv::cli {

namespace {

constexpr std::string_view kBearer = "Authorization: Bearer ";

Path beside(const Path& file, const std::string& name) { return file.parent_path() / name; }

/// A cluster that is started afresh from this folder must accept the new token, and not the old one.
void update_first_admin(const ReplacedToken& replaced, const CredentialsFolder& folder) {
  std::vector<FileContents> files;
  for (const std::string& node : folder.nodes())
    files.push_back({folder.node_folder(node) / kFirstAdminFile, format_first_admin(replaced.token), false});
  if (const auto written = replace_files(files); !written) warn(written.error().message);
}

}  // namespace

std::vector<Path> update_copies(const ReplacedToken& replaced, const Path& credentials_file) {
  const Path token_file = beside(credentials_file, replaced.user + ".token");
  const Path curl_file = beside(credentials_file, replaced.user + ".curl");
  const auto old_token = read_token(token_file);
  bool is_copy = old_token && hash_token(*old_token) == replaced.old_hash;
  if (replaced.user == kFirstAdminName && credentials_file.filename() == kAdminCredentialsFile) {
    const auto folder = CredentialsFolder::open(folder_of(credentials_file));
    const auto written = read_client_credentials(credentials_file);
    if (folder && written && share_a_key(written->server_keys, public_keys_of(folder->node_keys()))) {
      is_copy = true;
      update_first_admin(replaced, *folder);
    }
  }
  if (!is_copy) return {};

  std::vector<FileContents> files{{token_file, replaced.token + '\n'}};
  if (auto text = read_credentials_file(curl_file); text && text->find(kBearer) != std::string::npos) {
    const std::size_t at = text->find(kBearer) + kBearer.size();
    files.push_back({curl_file, text->replace(at, text->find_first_of("\"\r\n", at) - at, replaced.token)});
  }
  if (const auto written = replace_files(files); !written) {
    warn(written.error().message);
    return {};
  }
  std::vector<Path> paths;
  paths.reserve(files.size());
  for (const FileContents& file : files) paths.push_back(file.path);
  return paths;
}

void warn_of_stale_copies(const ReplacedToken& replaced, const std::vector<Path>& credentials_files) {
  std::set<Path> stale;
  for (const Path& file : credentials_files) {
    if (file.empty()) continue;
    const auto credentials = read_client_credentials(file);
    if (credentials && hash_token(credentials->token) == replaced.old_hash) stale.insert(link_target(file));
    const Path token_file = beside(file, replaced.user + ".token");
    const auto token = read_token(token_file);
    if (token && *token != replaced.token) stale.insert(link_target(token_file));
  }
  for (const Path& path : stale)
    warn(path.string() + " does not hold the new token of user " + replaced.user + ": update or delete it");
}

}  // namespace dkv::cli
