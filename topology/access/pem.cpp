#include "topology/access/pem.hpp"

#include <array>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <string_view>

namespace dkv::pem {

namespace {

std::unique_ptr<BIO, decltype(&BIO_free)> pem_input(const std::string& text) {
  return {BIO_new_mem_buf(text.data(), static_cast<int>(text.size())), BIO_free};
}

/// Without this callback, OpenSSL would prompt on the terminal.
int refuse_passphrase(char*, int, int, void*) { return -1; }

template <class Write>
std::string written_by(const Write& write) {
  const std::unique_ptr<BIO, decltype(&BIO_free)> sink(BIO_new(BIO_s_mem()), BIO_free);
  DKV_ASSERT(sink && write(sink.get()) == 1);
  char* data = nullptr;
  const auto size = static_cast<std::size_t>(BIO_get_mem_data(sink.get(), &data));
  return {data, size};
}

std::string common_name_in(const X509_NAME* name) {
  std::array<char, 65> text{};
  X509_NAME_get_text_by_NID(name, NID_commonName, text.data(), text.size());
  return text.data();
}

}  // namespace

std::vector<Certificate> certificates(const std::string& text) {
  const auto input = pem_input(text);
  std::vector<Certificate> found;
  while (X509* next = PEM_read_bio_X509(input.get(), nullptr, refuse_passphrase, nullptr))
    found.emplace_back(next, X509_free);
  ERR_clear_error();
  return found;
}

Result<void> check_certificates(const std::string& text) {
  constexpr const char* kBegin = "-----BEGIN CERTIFICATE-----";
  std::size_t begun = 0;
  for (std::size_t at = text.find(kBegin); at != std::string::npos; at = text.find(kBegin, at + 1)) ++begun;
  const std::size_t intact = certificates(text).size();
  if (intact < begun) {
    return Error{Errc::bad_request,
                 "it holds a truncated or damaged certificate (" + std::to_string(intact) + " of " +
                     std::to_string(begun) +
                     " can be read). BEGIN and END need their own lines, without indentation"};
  }
  if (intact == 0) return Error{Errc::bad_request, "expected a certificate in PEM format"};
  return {};
}

Result<PrivateKey> private_key(const std::string& text) {
  PrivateKey key(PEM_read_bio_PrivateKey(pem_input(text).get(), nullptr, refuse_passphrase, nullptr),
                 EVP_PKEY_free);
  ERR_clear_error();
  if (!key) return Error{Errc::bad_request, "expected a private key in PEM format without a passphrase"};
  return key;
}

bool is_generated_ca(X509* certificate) {
  return common_name_in(X509_get_subject_name(certificate)).starts_with(kGeneratedCaName);
}

std::string issued_name(const std::string& text) {
  const std::vector<Certificate> chain = certificates(text);
  if (chain.empty() ||
      !common_name_in(X509_get_issuer_name(chain.front().get())).starts_with(kGeneratedCaName))
    return {};
  constexpr std::string_view kNodeWord = "node ";  // as issue_certificate() writes it
  const std::string name = common_name_in(X509_get_subject_name(chain.front().get()));
  return name.substr(name.starts_with(kNodeWord) ? kNodeWord.size() : 0);
}

std::string text_of(X509* certificate) {
  return written_by([&](BIO* sink) { return PEM_write_bio_X509(sink, certificate); });
}

std::string text_of(EVP_PKEY* key) {
  return written_by(
      [&](BIO* sink) { return PEM_write_bio_PrivateKey(sink, key, nullptr, nullptr, 0, nullptr, nullptr); });
}

std::string only_certificates(const std::string& text) {
  std::string kept;
  for (const Certificate& certificate : certificates(text)) {
    const std::string one = text_of(certificate.get());
    if (kept.find(one) == std::string::npos) kept += one;
  }
  return kept;
}

}  // namespace dkv::pem
