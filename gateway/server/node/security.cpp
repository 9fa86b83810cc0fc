#include "gateway/server/node/security.hpp"

#include <algorithm>
#include <ctime>
#include <filesystem>
#include <sys/stat.h>
#include <utility>

#include "gateway/common/folder/small_file.hpp"
#include "topology/access/pem.hpp"
#include "topology/access/tls.hpp"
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

Result<void> try_certificate(const NodeCredentials& credentials, tls::Issuer issuer) {
  return tls::try_handshake({credentials.certificate_pem, credentials.private_key_pem}, credentials.ca_pem,
                            issuer);
}

/// A node may lack its CA, and clients may know it by another name. So the issuer and the host count only if
/// they are right in the certificate that is replaced.
Result<void> check_renewal(const NodeCredentials& current, const NodeCredentials& next,
                           const NodeInfo& self) {
  const bool knows_issuer = next.ca_pem.empty()
                                ? current.ca_pem.empty() && try_certificate(current, tls::Issuer::trusted)
                                : tls::is_issued_by(current.certificate_pem, current.ca_pem);
  if (knows_issuer && !next.ca_pem.empty() && !tls::is_issued_by(next.certificate_pem, next.ca_pem))
    return Error{Errc::bad_request, "it is not from a CA in ca.pem"};
  if (auto works = try_certificate(next, knows_issuer ? tls::Issuer::trusted : tls::Issuer::any); !works)
    return works;
  const auto http = parse_endpoint(self.http);
  if (http && tls::certifies_host(current.certificate_pem, http->host) &&
      !tls::certifies_host(next.certificate_pem, http->host))
    return Error{Errc::bad_request, "it is not valid for " + http->host};
  return {};
}

/// The file is optional, so reading a node's folder skips what is damaged in it.
Result<void> check_ca_file(const std::string& path) {
  std::error_code ignored;
  if (!std::filesystem::exists(path, ignored)) return {};
  const auto text = read_credentials_file(path);
  if (!text) return text.error();
  if (const auto intact = pem::check_certificates(*text); !intact)
    return Error{Errc::bad_request, "credentials: " + path + ": " + intact.error().message};
  return {};
}

}  // namespace

Result<NodeSecurity> NodeSecurity::load(const std::string& folder, SecurityMode mode, Log log,
                                        std::function<void(std::string_view)> audit) {
  NodeSecurity security(folder, log);
  if (folder.empty()) return security;
  security.file_stamps_ = stamps_of_credentials(folder);
  auto credentials = read_node_credentials(folder);
  if (!credentials) return credentials.error();
  security.access_ = std::make_shared<AccessControl>(
      mode, std::move(*credentials),
      [log = std::move(log), audit = std::move(audit)](bool is_refusal, const std::string& line) {
        if (is_refusal) return log(LogLevel::warning, line);
        audit(line);
      });
  return security;
}

ClientOptions NodeSecurity::client_options(std::vector<std::string> seeds,
                                           std::chrono::milliseconds deadline) const {
  return {
      .seeds = std::move(seeds), .deadline = deadline, .credentials = folder_, .allow_open = allows_open()};
}

bool NodeSecurity::is_exposed_at(const std::string& address) const {
  return !status().open_ports.empty() && !is_loopback_host(address);
}

Result<void> NodeSecurity::prepare(const Topology& topology, const NodeInfo& self, const std::string& address,
                                   const std::string& data) {
  std::error_code ignored;
  if (!access_ && !topology.users.empty()) return needs_credentials("this cluster has users");
  if (!access_ && std::filesystem::exists(data + kSecuredFile, ignored))
    return needs_credentials("this node has run with secure ports, as " + data + kSecuredFile + " records");
  if (is_exposed_at(address)) {
    log_(LogLevel::warning,
         std::string("this node's ports are open: anybody who reaches them can read and delete all data. ") +
             (access_ ? "Continue with --security prefer"
                      : "To secure them, see distrikv credentials --help"));
  }
  if (!access_) return {};
  self_ = self;
  listening_key_ = access_->credentials()->keys.front();
  access_->set_users(topology.users, false);
  recheck_when_valid(*access_->credentials());
  report_problems();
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
  const std::string stamps = stamps_of_credentials(folder_);
  const bool is_due = std::time(nullptr) >= recheck_at_;
  if (std::exchange(file_stamps_, stamps) == stamps && !is_due) {
    // Not at once: a certificate and its key are replaced one after the other.
    if (std::exchange(file_error_, pending_error_) != pending_error_) report_problems();
    return true;
  }
  const auto current = access_->credentials();
  recheck_at_ = INT64_MAX;
  recheck_when_valid(*current);
  NodeCredentials next = *current;
  const auto taken = take_usable_files(next);
  pending_error_ = taken ? "" : taken.error().message;
  if (next == *current) {
    if (is_due) report_problems();
    return true;
  }
  const bool is_reachable = std::ranges::find(next.keys, listening_key_) != next.keys.end();
  access_->set_credentials(std::move(next));
  log_(LogLevel::info, "reloaded the credentials in " + folder_);
  if (taken) file_error_.clear();
  report_problems();
  return is_reachable || !has_secure_ports();
}

Result<void> NodeSecurity::take_usable_files(NodeCredentials& credentials) {
  NodeCredentials next = credentials;
  if (auto read = read_keys_of_node(folder_, next); !read) return read;
  if (std::ranges::find_first_of(next.keys, credentials.keys) == next.keys.end())
    return Error{Errc::bad_request, "node.key has none of its earlier keys, so it may be another cluster's"};
  credentials = next;  // a bad certificate must not keep a dropped key in use
  if (auto read = read_certificate_of_node(folder_, next); !read) return read;
  recheck_when_valid(next);
  if (next == credentials) return {};
  if (next.ca_pem != credentials.ca_pem) {
    if (auto intact = check_ca_file(folder_ + '/' + kCaFile); !intact) return intact;
  }
  if (const auto works = check_renewal(credentials, next, self_); !works)
    return Error{Errc::bad_request,
                 "credentials: " + folder_ + '/' + kCertificateFile + ": " + works.error().message};
  credentials = std::move(next);
  return {};
}

void NodeSecurity::recheck_when_valid(const NodeCredentials& credentials) {
  const std::int64_t begins = credentials.validity.begins;
  if (begins > std::time(nullptr)) recheck_at_ = std::min(recheck_at_, begins);
}

void NodeSecurity::report_problems() {
  const auto credentials = access_->credentials();
  std::vector<std::string> problems;
  if (!file_error_.empty())
    problems.push_back(file_error_ +
                       "; the previous credentials remain in use. Fix this before the next restart");
  if (has_secure_ports() && credentials->keys.front() != listening_key_)
    problems.emplace_back("it still listens with the old node key. Restart it before you drop that key");
  // The node starts with such a certificate, because its other ports work. An expiry is reported by its date.
  if (const auto works = try_certificate(*credentials, tls::Issuer::any);
      !works && credentials->validity.expires > std::time(nullptr))
    problems.push_back(works.error().message + ". Check its clock, or replace cert.pem and key.pem");
  if (!credentials->ca_pem.empty() && !tls::is_issued_by(credentials->certificate_pem, credentials->ca_pem))
    problems.emplace_back("its certificate is not from a CA in its ca.pem. Copy its current folder to it");
  const auto http = parse_endpoint(self_.http);
  if (http && !tls::certifies_host(credentials->certificate_pem, http->host)) {
    problems.push_back("its certificate is not valid for " + http->host +
                       ". Run distrikv credentials issue DIR --node " + self_.name + " --host " + http->host +
                       ", and copy that folder to the node");
  }
  access_->set_problems(std::move(problems));
}

}  // namespace dkv
