#include "gateway/server/http/server/tls_context.hpp"

#include <openssl/ssl.h>
#include <utility>

namespace dkv::http {

void FreeTls::operator()(SSL* session) const { SSL_free(session); }

Result<void> TlsContext::reload() {
  const std::lock_guard lock(mutex_);
  const auto previous = std::exchange(loaded_, access_.credentials());
  if (previous == loaded_) return {};
  auto context = tls::server_context({loaded_->certificate_pem, loaded_->private_key_pem});
  if (!context)
    return Error{Errc::bad_request, std::string(kCertificateFile) + ": " + context.error().message};
  context_ = std::move(*context);  // established sessions keep the old one alive
  return {};
}

TlsSession TlsContext::new_session() {
  if (const auto loaded = reload(); !loaded)
    access_.log_refusal("http", "the new certificate", loaded.error().message);
  const std::lock_guard lock(mutex_);
  return TlsSession(SSL_new(context_.get()));
}

}  // namespace dkv::http
