#include "gateway/http/server/httplib_server.hpp"

#include <algorithm>
#include <array>
#include <httplib.h>
#include <optional>

namespace dkv::http {

namespace {

// The library's limits are fixed when it is packaged, and are lower than ours.
constexpr std::size_t kMaxLibraryLineBytes = 8000;
constexpr std::size_t kMaxLibraryQueryBytes = 2000;  // escaping can triple it
/// Longer than any route. std::regex recurses once per character, and newer versions stop at 256.
constexpr std::size_t kMaxLibraryPathBytes = 200;

/// The library would act on these headers.
constexpr std::array<std::string_view, 7> kHiddenHeaders = {
    // It would cut, compress or refuse the answer.
    "Range", "Accept", "Accept-Encoding",
    // The connection has received the body, within its memory budget. The library would copy it, and would
    // refuse a batch that curl labels as a form.
    "Content-Length", "Content-Type", "Transfer-Encoding", "Expect"};

void append_escaped(std::string& output, std::string_view text, char special, std::string_view escape) {
  for (const char c : text) {
    if (c == special) {
      output += escape;
    } else {
      output += c;
    }
  }
}

/// Routes match the path as it was sent, but the library decodes it. Version 0.11 refuses a second '?'.
void append_library_target(std::string& output, std::string_view raw) {
  const auto target = parse_target(raw);
  if (!target) {
    output += '*';  // matches no route
    return;
  }
  append_escaped(output, target->path.substr(0, kMaxLibraryPathBytes), '%', "%25");
  if (target->query.empty()) return;
  output += '?';
  append_escaped(output, target->query.substr(0, kMaxLibraryQueryBytes), '?', "%3F");
}

bool is_hidden_header(std::string_view line) {
  const std::string_view name = line.substr(0, line.find(':'));
  return line.size() > kMaxLibraryLineBytes ||
         std::any_of(kHiddenHeaders.begin(), kHiddenHeaders.end(),
                     [&](std::string_view hidden) { return same_name(name, hidden); });
}

/// The client's head, without the parts that would change the answer. Handlers read the original.
std::string library_head(const Request& request) {
  std::string_view rest = request.head.substr(request.head.find(' ') + 1 + request.target.size());
  std::string head(request.method);
  head += ' ';
  append_library_target(head, request.target);
  while (!rest.empty()) {
    const std::string_view line = rest.substr(0, rest.find('\n') + 1);
    if (!is_hidden_header(line)) head += line;
    rest.remove_prefix(line.size());
  }
  return head;
}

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
      if (route.kind == Route::Kind::httplib) add(route);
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

  void serve(httplib::Stream& stream, const AnswerRoute& answer_route) {
    Call call{answer_route};
    current_ = &call;
    process(*this, stream);
    current_ = nullptr;
  }

 private:
  struct Call {
    const AnswerRoute& answer_route;
    std::optional<Answer> answer{};
  };

  void add(const Route& route) {
    std::string pattern;
    append_escaped(pattern, route.path, '.', "\\.");
    if (route.is_prefix()) pattern += ".*";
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
    // Without a length, the library would look for a body on the socket.
    const auto setup = [](httplib::Request& request) { request.set_header("Content-Length", "0"); };
    if constexpr (requires { self.process_request(stream, false, closed, setup); }) {
      self.process_request(stream, false, closed, setup);
    } else {
      self.process_request(stream, "", 0, "", 0, false, closed, setup);
    }
  }

  static void fill(const Route* route, httplib::Response& response) {
    Answer& answer = current_->answer.emplace(current_->answer_route(route));
    response.status = answer.status;
    response.body = std::move(answer.body);
  }

  /// Replaces the library's defaults, which describe its own connection handling.
  static void set_headers(httplib::Response& response) {
    const Answer& answer = current_->answer.value();
    for (const char* name : {"Accept-Ranges", "Connection", "Content-Type", "EXCEPTION_WHAT", "Keep-Alive"})
      response.headers.erase(name);
    if (!has_length(answer)) response.headers.erase("Content-Length");
    if (!answer.content_type.empty()) response.set_header("Content-Type", std::string(answer.content_type));
    response.set_header("Cache-Control", std::string(kCacheControl));
    for (const auto& [name, value] : answer.headers) response.set_header(std::string(name), value);
  }

  /// The library's handlers take no user data. They run on the thread that calls serve().
  static inline thread_local Call* current_ = nullptr;
};

}  // namespace

void serve_with_httplib(const Request& request, const AnswerRoute& answer, std::string& output) {
  static RouteServer server;
  const std::string head = library_head(request);
  MemoryStream stream(head, output);
  server.serve(stream, answer);
}

}  // namespace dkv::http
