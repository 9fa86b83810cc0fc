// A responder for a worker's thread: what is not for one key is answered here, however long that takes.
#pragma once

#include "gateway/http/server/httplib_writer.hpp"
#include "gateway/http/server/responder.hpp"

namespace dkv::http {

class Exchange final : public Responder {
 public:
  /// Event streams beyond `max_streams` are refused.
  Exchange(Api& api, Shared& shared, std::size_t max_streams)
      : Responder(api, shared), max_streams_(max_streams) {}

  bool may_wait() const override { return true; }

 private:
  Outcome answer_other(const Request& request, std::string_view connection, std::string& output) override;

  const std::size_t max_streams_;
  HttplibWriter writer_;
};

}  // namespace dkv::http
