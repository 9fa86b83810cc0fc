#include "gateway/node/security.hpp"

#include <algorithm>
#include <ctime>
#include <sys/stat.h>
#include <utility>

#include "topology/endpoint.hpp"
#include "topology/inner.hpp"

namespace dkv {

namespace {

constexpr std::int64_t kSecondsPerDay = 86'400;
constexpr std::int64_t kExpiryWarningDays = 30;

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

bool listens_on_loopback(const NodeInfo& node) {
  const auto endpoint = parse_endpoint(inner_addresses(node).peer);
  return endpoint && (endpoint->host.starts_with("127.") || endpoint->host == "::1");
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

Result<void> NodeSecurity::prepare(const Topology& topology, const NodeInfo& self) {
  if (!access_ && !topology.users.empty()) {
    return Error{Errc::bad_request,
                 "this cluster has users, and the node would serve its data to anybody: start it with "
                 "--credentials DIR"};
  }
  if (!status().open_ports.empty() && !listens_on_loopback(self)) {
    log_(LogLevel::warning,
         std::string("this node's ports are open: anybody who reaches them can read and delete all data. ") +
             (access_ ? "Continue with --security prefer"
                      : "To secure them, see distrikv credentials --help"));
  }
  if (!access_) return {};
  listening_key_ = access_->credentials()->keys.front();
  access_->set_users(topology.users, false);
  warn_of_expiry();
  return {};
}

void NodeSecurity::reload() {
  if (!access_) return;
  warn_of_expiry();
  const std::string stamps = stamps_of_credentials(folder_);
  if (std::exchange(file_stamps_, stamps) == stamps) {
    // Not at once: a certificate and its key are replaced one after the other.
    if (!pending_error_.empty())
      log_(LogLevel::error, std::exchange(pending_error_, {}) + "; the previous credentials remain in use");
    return;
  }
  auto credentials = read_node_credentials(folder_);
  pending_error_ = credentials ? "" : credentials.error().message;
  if (!credentials || *credentials == *access_->credentials()) return;
  const std::vector<KeyPair>& keys = credentials->keys;
  if (std::find(keys.begin(), keys.end(), listening_key_) == keys.end()) {
    pending_error_ = "node.key no longer has the key that this node listens with: restart the node";
    return;
  }
  const bool needs_restart = keys.front() != listening_key_;
  access_->set_credentials(std::move(*credentials));
  expiry_warning_at_ = {};
  log_(LogLevel::info, "reloaded the credentials in " + folder_ +
                           (needs_restart ? "; restart this node to listen with the new node key" : ""));
}

void NodeSecurity::warn_of_expiry() {
  const auto now = std::chrono::steady_clock::now();
  if (now < expiry_warning_at_) return;
  expiry_warning_at_ = now + std::chrono::hours(24);
  const std::int64_t seconds = access_->credentials()->certificate_expires - std::time(nullptr);
  if (seconds >= kExpiryWarningDays * kSecondsPerDay) return;
  const std::string when =
      seconds <= 0 ? "has expired" : "expires in " + std::to_string(seconds / kSecondsPerDay) + " days";
  log_(LogLevel::warning, "the certificate in " + folder_ + ", or its CA, " + when +
                              ": renew it with distrikv credentials issue or rotate");
}

}  // namespace dkv
