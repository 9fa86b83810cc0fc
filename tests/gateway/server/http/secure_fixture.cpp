#include "tests/gateway/server/http/secure_fixture.hpp"

#include <openssl/pem.h>
#include <openssl/x509.h>

namespace dkv::testing {

namespace {

template <class Write>
std::string pem_of(const Write& write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> bio(BIO_new(BIO_s_mem()), BIO_free);
  write(bio.get());
  std::string text(BIO_ctrl_pending(bio.get()), '\0');
  BIO_read(bio.get(), text.data(), static_cast<int>(text.size()));
  return text;
}

}  // namespace

NodeCredentials test_credentials(const std::string& common_name) {
  const std::unique_ptr<EVP_PKEY, decltype(&EVP_PKEY_free)> key(
      EVP_PKEY_Q_keygen(nullptr, nullptr, "EC", "P-256"), EVP_PKEY_free);
  const std::unique_ptr<X509, decltype(&X509_free)> certificate(X509_new(), X509_free);
  X509_NAME* name = X509_get_subject_name(certificate.get());
  X509_NAME_add_entry_by_txt(name, "CN", MBSTRING_ASC,
                             reinterpret_cast<const unsigned char*>(common_name.c_str()), -1, -1, 0);
  X509_set_issuer_name(certificate.get(), name);
  X509_gmtime_adj(X509_getm_notBefore(certificate.get()), 0);
  X509_gmtime_adj(X509_getm_notAfter(certificate.get()), 3600);
  X509_set_pubkey(certificate.get(), key.get());
  X509_sign(certificate.get(), key.get(), EVP_sha256());

  NodeCredentials credentials;
  credentials.keys = {new_key()};
  credentials.first_admin = {"admin", UserRole::admin};
  set_token(credentials.first_admin, token_of("admin"));
  credentials.certificate_pem = pem_of([&](BIO* bio) { PEM_write_bio_X509(bio, certificate.get()); });
  credentials.private_key_pem = pem_of(
      [&](BIO* bio) { PEM_write_bio_PrivateKey(bio, key.get(), nullptr, nullptr, 0, nullptr, nullptr); });
  credentials.validity.expires = 4'000'000'000;
  return credentials;
}

}  // namespace dkv::testing
