#include "gateway/server/http/server/httplib_server.hpp"

#include <httplib.h>
#include <optional>

#include "gateway/server/http/server/compression.hpp"

namespace dkv::http {

namespace {

/// Longer than any route. std::regex recurses once per character, and newer versions stop at 256.
constexpr std::size_t kMaxMatchedBytes = 200;

// NOLINTBEGIN(modernize-use-override): which of these are virtual depends on the library's version.
class MemoryStream final : public httplib::Stream {
 public:
  MemoryStream(std::string_view input, std::string& output) : input_(input), output_(output) {}

  ssize_t read(char* data, std::size_t size) {
    const std::size_t count = input_.copy(data, size);
    input_.remove_prefix(count);
    return static_cast<ssize_t>(count);
  }
  ssize_t write(const char* data, std::size_t size) {
    output_.append(data, size);
    return static_cast<ssize_t>(size);
  }
  bool is_readable() const { return !input_.empty(); }
  bool is_writable() const { return true; }
  bool wait_readable() const { return is_readable(); }
  bool wait_writable() const { return true; }
  time_t duration() const { return 0; }
  void get_remote_ip_and_port(std::string&, int&) const {}
  void get_local_ip_and_port(std::string&, int&) const {}
  socket_t socket() const { return INVALID_SOCKET; }

 private:
  std::string_view input_;
  std::string& output_;
};
// NOLINTEND(modernize-use-override)

class RouteServer final : public httplib::Server {
 public:
  RouteServer() {
    for (const Route& route : routes()) {
      if (route.kind == Route::Kind::httplib || route.kind == Route::Kind::scan) add(route);
    }
    Options("/.*", [](const httplib::Request&, httplib::Response& response) { fill(nullptr, response); });
    set_error_handler(HandlerWithResponse([](const httplib::Request&, httplib::Response& response) {
      if (current_->answer) return HandlerResponse::Unhandled;  // a handler's own error
      fill(nullptr, response);
      return HandlerResponse::Handled;
    }));
    set_post_routing_handler(
        [](const httplib::Request&, httplib::Response& response) { set_headers(response); });
  }

  void serve(httplib::Stream& stream, const Request& request, const AnswerRoute& answer_route) {
    Served served{request, answer_route};
    current_ = &served;
    process(*this, stream);
    current_ = nullptr;
  }

 private:
  struct Served {
    const Request& request;
    const AnswerRoute& answer_route;
    std::optional<Answer> answer{};
  };

  void add(const Route& route) {
    std::string pattern;
    for (const char c : route.path) pattern += c == '.' ? "\\." : std::string(1, c);
    if (route.is_prefix()) pattern += R"([\s\S]*)";
    const Handler handler = [&route](const httplib::Request&, httplib::Response& response) {
      fill(&route, response);
    };
    for (const std::string_view method : route.methods) {
      if (method == "GET") {
        Get(pattern, handler);
      } else if (method == "PUT") {
        Put(pattern, handler);
      } else if (method == "POST") {
        Post(pattern, handler);
      } else if (method == "DELETE") {
        Delete(pattern, handler);
      } else {
        DKV_ASSERT(method == "HEAD");  // the library routes it like GET
      }
    }
  }

  /// A template, so that only the call that this version of the library offers is compiled.
  template <class Self>
  static void process(Self& self, httplib::Stream& stream) {
    bool closed = false;
    const auto setup = [](httplib::Request& request) {
      // Routes match the path as it was sent, as the access rules and the proxies before a node do.
      request.path = request.target;
      // Without a length, the library would look for a body on the socket.
      request.set_header("Content-Length", "0");
      if (accepts_gzip(current_->request.fields.accept_encoding))
        request.set_header("Accept-Encoding", "gzip");
    };
    if constexpr (requires { self.process_request(stream, false, closed, setup); }) {
      self.process_request(stream, false, closed, setup);
    } else {
      self.process_request(stream, "", 0, "", 0, false, closed, setup);
    }
  }

  static void fill(const Route* route, httplib::Response& response) {
    Answer& answer = current_->answer.emplace(current_->answer_route(route));
    // The library compresses by the type that it finds here. set_headers() then gives the true one.
    const bool compresses = route != nullptr && prepare_for_gzip(*route, current_->request, answer);
    response.set_header("Content-Type", compresses ? "text/plain" : "application/octet-stream");
    response.status = answer.status;
    response.body = std::move(answer.body);
  }

  /// Replaces the library's defaults, which describe its own connection handling.
  static void set_headers(httplib::Response& response) {
    const Answer& answer = current_->answer.value();
    for (const char* name :
         {"Accept-Ranges", "Connection", "Content-Type", "EXCEPTION_WHAT", "Keep-Alive", "Vary"})
      response.headers.erase(name);
    if (!has_length(answer)) response.headers.erase("Content-Length");
    if (!answer.content_type.empty()) response.set_header("Content-Type", std::string(answer.content_type));
    response.set_header("Cache-Control", std::string(cache_control(answer)));
    for (const auto& [name, value] : answer.headers.fields())
      response.set_header(std::string(name), std::string(value));
  }

  /// The library's handlers take no user data. They run on the thread that calls serve().
  static inline thread_local Served* current_ = nullptr;
};

}  // namespace

void serve_with_httplib(const Request& request, const AnswerRoute& answer, std::string& output) {
  static RouteServer server;
  const auto target = parse_target(request.target);
  const std::string_view path = target ? target->path : "*";  // which matches no route
  // The library would misread or refuse some valid queries and headers: see the README.
  std::string line(request.method);
  line.append(" ").append(path.substr(0, kMaxMatchedBytes)).append(" HTTP/1.1\r\n\r\n");
  MemoryStream stream(line, output);
  server.serve(stream, request, answer);
}

}  // namespace dkv::http
