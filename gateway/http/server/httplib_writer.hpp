// Writes answers by cpp-httplib: those that a worker gives (exchange.hpp). README.md in this folder has what
// else httplib is not trusted with.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "gateway/http/server/answer.hpp"

namespace dkv::http {

/// One thread only.
class HttplibWriter {
 public:
  HttplibWriter();
  ~HttplibWriter();
  HttplibWriter(const HttplibWriter&) = delete;
  HttplibWriter& operator=(const HttplibWriter&) = delete;

  /// Appends what append_answer() does, of any status.
  void append(Answer answer, bool head_only, std::string_view connection, std::string_view date,
              std::string& output);

 private:
  class Server;
  std::unique_ptr<Server> server_;
};

}  // namespace dkv::http
