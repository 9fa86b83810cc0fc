#include "gateway/node/security.hpp"

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <sys/stat.h>
#include <utility>

#include "gateway/node/small_file.hpp"
#include "topology/access/expiry.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

namespace {

constexpr const char* kSecuredFile = "/secured";

Error needs_credentials(const std::string& why) {
  return {Errc::bad_request,
          why + ". So that it does not serve its data to anybody, start it with --credentials DIR"};
}

/// Changes when any of the files is written, replaced or given another mode.
std::string stamps_of_credentials(const std::string& folder) {
  std::string stamps;
  for (const char* name : {kCertificateFile, kPrivateKeyFile, kCaFile, kNodeKeyFile, kFirstAdminFile}) {
    struct stat file {};
    if (::stat((folder + '/' + name).c_str(), &file) != 0) file = {};
    stamps += std::to_string(file.st_ino) + ' ' + std::to_string(file.st_size) + ' ' +
              std::to_string(file.st_ctim.tv_sec) + '.' + std::to_string(file.st_ctim.tv_nsec) + ' ';
  }
  return stamps;
}

}  // namespace

Result<NodeSecurity> NodeSecurity::load(const std::string& folder, SecurityMode mode, Log log) {
  NodeSecurity security(folder, log);
  if (folder.empty()) return security;
  security.file_stamps_ = stamps_of_credentials(folder);
  auto credentials = read_node_credentials(folder);
  if (!credentials) return credentials.error();
  security.access_ = std::make_shared<AccessControl>(
      mode, std::move(*credentials), [log = std::move(log)](bool is_refusal, const std::string& line) {
        log(is_refusal ? LogLevel::warning : LogLevel::info, line);
      });
  return security;
}

ClientOptions NodeSecurity::client_options(std::vector<std::string> seeds,
                                           std::chrono::milliseconds deadline) const {
  return {
      .seeds = std::move(seeds), .deadline = deadline, .credentials = folder_, .allow_open = allows_open()};
}

UserPolicy NodeSecurity::user_policy() const {
  if (!access_) return {};
  return {access_->credentials()->first_admin, access_->mode() == SecurityMode::allow};
}

Result<void> NodeSecurity::prepare(const Topology& topology, const NodeInfo& self, const std::string& address,
                                   const std::string& data) {
  std::error_code ignored;
  if (!access_ && !topology.users.empty()) return needs_credentials("this cluster has users");
  if (!access_ && std::filesystem::exists(data + kSecuredFile, ignored))
    return needs_credentials("this node has run with secure ports, as " + data + kSecuredFile + " records");
  if (!status().open_ports.empty() && !is_loopback_host(address)) {
    log_(LogLevel::warning,
         std::string("this node's ports are open: anybody who reaches them can read and delete all data. ") +
             (access_ ? "Continue with --security prefer"
                      : "To secure them, see distrikv credentials --help"));
  }
  if (!access_) return {};
  self_ = self;
  listening_key_ = access_->credentials()->keys.front();
  access_->set_users(topology.users, false);
  report_problems();
  warn_of_expiry();
  return {};
}

Result<void> NodeSecurity::record_in(const std::string& data) const {
  std::error_code ignored;
  if (!has_secure_ports() || std::filesystem::exists(data + kSecuredFile, ignored)) return {};
  return write_small_file(data + kSecuredFile,
                          "While this file exists, the node does not start without --credentials.\n");
}

bool NodeSecurity::reload() {
  if (!access_) return true;
  warn_of_expiry();
  const std::string stamps = stamps_of_credentials(folder_);
  if (std::exchange(file_stamps_, stamps) == stamps) {
    // Not at once: a certificate and its key are replaced one after the other.
    if (std::exchange(file_error_, pending_error_) != pending_error_) report_problems();
    return true;
  }
  auto credentials = read_node_credentials(folder_);
  const auto current = access_->credentials();
  pending_error_ = credentials ? "" : credentials.error().message;
  if (credentials &&
      std::find_first_of(credentials->keys.begin(), credentials->keys.end(), current->keys.begin(),
                         current->keys.end()) == credentials->keys.end())
    pending_error_ = "node.key has none of its earlier keys, so it may be another cluster's";
  if (!pending_error_.empty() || *credentials == *current) return true;
  const bool is_reachable = std::find(credentials->keys.begin(), credentials->keys.end(), listening_key_) !=
                            credentials->keys.end();
  access_->set_credentials(std::move(*credentials));
  log_(LogLevel::info, "reloaded the credentials in " + folder_);
  file_error_.clear();
  expiry_warning_at_ = {};
  report_problems();
  return is_reachable || !has_secure_ports();
}

void NodeSecurity::report_problems() {
  const auto credentials = access_->credentials();
  std::vector<std::string> problems;
  if (!file_error_.empty())
    problems.push_back(file_error_ +
                       "; the previous credentials remain in use. Fix this before the next restart");
  if (has_secure_ports() && credentials->keys.front() != listening_key_)
    problems.emplace_back("it still listens with the old node key. Restart it before you drop that key");
  const auto http = parse_endpoint(self_.http);
  if (http && !certifies_host(credentials->certificate_pem, http->host)) {
    problems.push_back("its certificate is not valid for " + http->host +
                       ". Run distrikv credentials issue DIR --node " + self_.name + " --host " + http->host +
                       ", and copy that folder to the node");
  }
  for (const std::string& problem : problems) log_(LogLevel::warning, "node " + self_.name + ": " + problem);
  access_->set_problems(std::move(problems));
}

void NodeSecurity::warn_of_expiry() {
  const auto now = std::chrono::steady_clock::now();
  if (now < expiry_warning_at_) return;
  expiry_warning_at_ = now + std::chrono::hours(24);
  const std::int64_t seconds = access_->credentials()->certificate_expires - std::time(nullptr);
  if (seconds >= kExpiryWarningSeconds) return;
  const std::string when =
      seconds <= 0 ? "has expired" : "expires in " + std::to_string(seconds / kSecondsPerDay) + " days";
  log_(LogLevel::warning, "the certificate in " + folder_ + ", or its CA, " + when +
                              ": renew it with distrikv credentials issue or rotate");
}

}  // namespace dkv
