#include "gateway/http/server/httplib_writer.hpp"

#include <cstring>
#include <httplib.h>

// What follows rests on how this version's Server::process_request reads and writes: read its source again
// (and run tests/gateway/http) before allowing another.
static_assert(std::string_view(CPPHTTPLIB_VERSION) == "0.11.4",
              "gateway/http is made for cpp-httplib 0.11.4");

namespace dkv::http {

namespace {

/// What httplib reads a request from and writes its answer to: memory.
class MemoryStream : public httplib::Stream {
 public:
  MemoryStream(std::string_view input, std::string& output) : input_(input), output_(output) {}

  bool is_readable() const override { return !input_.empty(); }
  bool is_writable() const override { return true; }
  ssize_t read(char* data, std::size_t size) override {
    size = std::min(size, input_.size());
    std::memcpy(data, input_.data(), size);
    input_.remove_prefix(size);
    return static_cast<ssize_t>(size);
  }
  ssize_t write(const char* data, std::size_t size) override {
    output_.append(data, size);
    return static_cast<ssize_t>(size);
  }
  void get_remote_ip_and_port(std::string&, int&) const override {}
  void get_local_ip_and_port(std::string&, int&) const override {}
  socket_t socket() const override { return INVALID_SOCKET; }

 private:
  std::string_view input_;
  std::string& output_;
};

}  // namespace

/// It never sees a client's bytes: it gets a head of ours, since its own reading of Range, Accept-Encoding,
/// Expect, REMOTE_ADDR, '#' and long lines is what the vetted head is there to avoid. The pre-routing handler
/// gives every answer.
class HttplibWriter::Server : private httplib::Server {
 public:
  Server() {
    set_pre_routing_handler([this](const httplib::Request&, httplib::Response& response) {
      fill(response);
      return HandlerResponse::Handled;
    });
    set_post_routing_handler(
        [this](const httplib::Request&, httplib::Response& response) { complete(response); });
  }

  void append(Answer answer, bool head_only, std::string_view connection, std::string_view date,
              std::string& output) {
    answer_ = std::move(answer);
    connection_ = connection;
    date_ = date;
    MemoryStream stream(head_only ? "HEAD / HTTP/1.1\r\n\r\n" : "GET / HTTP/1.1\r\n\r\n", output);
    bool closed = false;
    process_request(stream, connection == "close", closed, nullptr);
  }

 private:
  void fill(httplib::Response& response) {
    response.status = answer_.status;
    response.body = std::move(answer_.body);
    if (!answer_.content_type.empty()) response.set_header("Content-Type", std::string(answer_.content_type));
    for (const auto& [name, value] : answer_.headers) response.set_header(std::string(name), value);
  }

  /// Takes away what httplib adds and we do not mean, and adds what every answer has.
  void complete(httplib::Response& response) {
    response.headers.erase("Keep-Alive");
    response.headers.erase("Accept-Ranges");
    if (!has_length(answer_)) response.headers.erase("Content-Length");
    response.set_header("Date", std::string(date_));
    response.set_header("Cache-Control", std::string(kCacheControl));
    if (connection_ == "keep-alive") response.set_header("Connection", "keep-alive");
  }

  Answer answer_;
  std::string_view connection_;
  std::string_view date_;
};

HttplibWriter::HttplibWriter() : server_(std::make_unique<Server>()) {}
HttplibWriter::~HttplibWriter() = default;

void HttplibWriter::append(Answer answer, bool head_only, std::string_view connection, std::string_view date,
                           std::string& output) {
  server_->append(std::move(answer), head_only, connection, date, output);
}

}  // namespace dkv::http
