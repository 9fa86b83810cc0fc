#include "gateway/cli/access/certificates.hpp"

#include <algorithm>
#include <arpa/inet.h>
#include <array>
#include <memory>
#include <openssl/err.h>
#include <openssl/x509v3.h>

#include "messages/text/list_text.hpp"
#include "topology/access/keys.hpp"
#include "topology/access/pem.hpp"
#include "topology/endpoint.hpp"

namespace dkv::cli {

namespace {

constexpr int kAuthorityDays = 3650;
/// Certificates start a day early, for clients whose clocks are behind.
constexpr int kBackdatedDays = 1;
constexpr int kSerialBits = 127;
constexpr std::size_t kMaxCommonNameBytes = 64;

struct OpenSslFree {
  void operator()(BIGNUM* object) const { BN_free(object); }
  void operator()(EVP_PKEY* object) const { EVP_PKEY_free(object); }
  void operator()(GENERAL_NAMES* object) const { GENERAL_NAMES_free(object); }
  void operator()(X509* object) const { X509_free(object); }
  void operator()(X509_EXTENSION* object) const { X509_EXTENSION_free(object); }
};
template <class Object>
using Owned = std::unique_ptr<Object, OpenSslFree>;

/// In the syntax of x509v3_config(5).
using Extensions = std::vector<std::pair<int, std::string>>;

bool set_subject(X509* certificate, const std::string& name, EVP_PKEY* key, int days) {
  const Owned<BIGNUM> serial(BN_new());
  const std::string common_name = name.substr(0, kMaxCommonNameBytes);
  return X509_set_version(certificate, X509_VERSION_3) == 1 && serial &&
         BN_rand(serial.get(), kSerialBits, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY) == 1 &&
         BN_to_ASN1_INTEGER(serial.get(), X509_get_serialNumber(certificate)) != nullptr &&
         X509_time_adj_ex(X509_getm_notBefore(certificate), -kBackdatedDays, 0, nullptr) != nullptr &&
         X509_time_adj_ex(X509_getm_notAfter(certificate), days, 0, nullptr) != nullptr &&
         X509_NAME_add_entry_by_txt(X509_get_subject_name(certificate), "CN", MBSTRING_UTF8,
                                    reinterpret_cast<const unsigned char*>(common_name.c_str()), -1, -1,
                                    0) == 1 &&
         X509_set_pubkey(certificate, key) == 1;
}

bool add_extensions(X509* certificate, X509* issuer, const Extensions& extensions) {
  X509V3_CTX context{};
  X509V3_set_ctx(&context, issuer, certificate, nullptr, nullptr, 0);
  for (const auto& [id, value] : extensions) {
    const Owned<X509_EXTENSION> extension(X509V3_EXT_nconf_nid(nullptr, &context, id, value.c_str()));
    if (!extension || X509_add_ext(certificate, extension.get(), -1) != 1) return false;
  }
  return true;
}

/// Without an issuer, the certificate is self-signed.
Result<Identity> make_identity(const std::string& name, int days, Extensions extensions, X509* issuer,
                               EVP_PKEY* issuer_key) {
  const Owned<EVP_PKEY> key(EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"));
  const Owned<X509> certificate(X509_new());
  if (issuer == nullptr) {
    issuer = certificate.get();
    issuer_key = key.get();
  }
  extensions.emplace_back(NID_subject_key_identifier, "hash");
  extensions.emplace_back(NID_authority_key_identifier, "keyid,issuer");
  // A null digest selects the default of the issuer's key type.
  if (!key || !certificate || !set_subject(certificate.get(), name, key.get(), days) ||
      X509_set_issuer_name(certificate.get(), X509_get_subject_name(issuer)) != 1 ||
      !add_extensions(certificate.get(), issuer, extensions) ||
      X509_sign(certificate.get(), issuer_key, nullptr) <= 0) {
    const char* reason = ERR_reason_error_string(ERR_get_error());
    return Error{Errc::bad_request, std::string("cannot make a certificate: ") +
                                        (reason != nullptr ? reason : "OpenSSL failed")};
  }
  return Identity{pem::text_of(certificate.get()), pem::text_of(key.get())};
}

/// Empty for a name that is neither an address nor a DNS name.
std::string host_of(const GENERAL_NAME* name) {
  int type = 0;
  const auto* value = static_cast<const ASN1_STRING*>(GENERAL_NAME_get0_value(name, &type));
  if (type != GEN_DNS && type != GEN_IPADD) return {};
  std::string bytes(reinterpret_cast<const char*>(ASN1_STRING_get0_data(value)),
                    static_cast<std::size_t>(ASN1_STRING_length(value)));
  if (type == GEN_DNS) return bytes;
  if (bytes.size() != sizeof(in_addr) && bytes.size() != sizeof(in6_addr)) return {};
  std::array<char, INET6_ADDRSTRLEN> text{};
  ::inet_ntop(bytes.size() == sizeof(in_addr) ? AF_INET : AF_INET6, bytes.data(), text.data(), text.size());
  return text.data();
}

}  // namespace

Result<Identity> new_authority() {
  // During a rotation clients trust two CAs, and some tell them apart by name alone.
  const std::string unique = to_hex(hash_token(new_token()).substr(0, 4));
  return make_identity(pem::kGeneratedCaName + unique, kAuthorityDays,
                       {{NID_basic_constraints, "critical,CA:TRUE,pathlen:0"},
                        {NID_key_usage, "critical,keyCertSign,cRLSign"}},
                       nullptr, nullptr);
}

Result<Identity> find_authority(const std::string& certificates, const std::string& key) {
  const auto parsed = pem::private_key(key);
  if (!parsed) return parsed.error();
  for (const auto& candidate : pem::certificates(certificates)) {
    if (X509_check_private_key(candidate.get(), parsed->get()) == 1)
      return Identity{pem::text_of(candidate.get()), key};
  }
  return Error{Errc::bad_request, "it is not the key of any of the CA certificates"};
}

Result<Identity> issue_certificate(const Identity& authority, const std::string& node,
                                   const std::vector<std::string>& hosts, std::uint32_t days) {
  const auto issuer = pem::certificates(authority.certificates);
  const auto issuer_key = pem::private_key(authority.key);
  DKV_ASSERT(!issuer.empty() && issuer_key);
  std::string names;
  for (const std::string& host : hosts) {
    if (host.find(',') != std::string::npos) return Error{Errc::bad_request, "a host contains a comma"};
    join_to(names, ",", (parse_address(host) ? "IP:" : "DNS:") + host);
  }
  // The space keeps clients from taking the common name for a host name.
  return make_identity("node " + node, static_cast<int>(days),
                       {{NID_basic_constraints, "critical,CA:FALSE"},
                        {NID_key_usage, "critical,digitalSignature"},
                        {NID_ext_key_usage, "serverAuth"},
                        {NID_subject_alt_name, names}},
                       issuer.front().get(), issuer_key->get());
}

std::vector<std::string> hosts_of(const std::string& certificates) {
  const auto chain = pem::certificates(certificates);
  if (chain.empty()) return {};
  const Owned<GENERAL_NAMES> names(static_cast<GENERAL_NAMES*>(
      X509_get_ext_d2i(chain.front().get(), NID_subject_alt_name, nullptr, nullptr)));
  std::vector<std::string> hosts;
  for (int i = 0; i < sk_GENERAL_NAME_num(names.get()); ++i) {
    std::string host = host_of(sk_GENERAL_NAME_value(names.get(), i));
    if (!host.empty()) hosts.push_back(std::move(host));
  }
  return hosts;
}

bool holds_usable_ca(const std::string& certificates) {
  return std::ranges::any_of(pem::certificates(certificates), [](const pem::Certificate& one) {
    return (X509_check_ca(one.get()) != 0 || X509_self_signed(one.get(), 0) == 1) &&
           X509_cmp_current_time(X509_get0_notAfter(one.get())) > 0;
  });
}

}  // namespace dkv::cli
