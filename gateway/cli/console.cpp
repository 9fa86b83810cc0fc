#include "gateway/cli/console.hpp"

#include <array>
#include <atomic>
#include <cerrno>
#include <cstdio>
#include <cstring>
#include <iostream>
#include <unistd.h>

#include "gateway/common/json/json.hpp"
#include "gateway/text/escaping.hpp"
#include "topology/access/keys.hpp"

namespace dkv::cli {

namespace {
std::atomic<bool> has_progress_line = false;
}  // namespace

Result<std::string> read_stdin(std::size_t most_bytes) {
  std::string text;
  std::array<char, 65536> buffer{};
  while (text.size() <= most_bytes) {
    const std::size_t count = std::fread(buffer.data(), 1, buffer.size(), stdin);
    if (std::ferror(stdin) != 0) {
      return Error{Errc::bad_request,
                   std::string("cannot read stdin: ") + std::strerror(errno) + "; nothing was stored"};
    }
    if (count == 0) break;
    text.append(buffer.data(), count);
  }
  return text;
}

Result<void> write_stdout(std::string_view bytes) {
  std::fwrite(bytes.data(), 1, bytes.size(), stdout);
  if (std::ferror(stdout) != 0) return Error{Errc::io_error, "cannot write to stdout"};
  return {};
}

int exit_code_of(Errc code) {
  switch (code) {
    case Errc::ok:
      return kOk;
    case Errc::not_found:
    case Errc::condition_failed:
    case Errc::not_a_counter:
    case Errc::lease_ended:
      return kNotFound;
    case Errc::bad_request:
    case Errc::too_large:
    case Errc::reused:
    case Errc::unauthenticated:
    case Errc::forbidden:
      return kUsage;
    default:
      return kUnavailable;
  }
}

void show_progress_line(const std::string& text) {
  if (isatty(STDERR_FILENO) == 0) return;
  std::fprintf(stderr, "\r\033[K%s", text.c_str());
  has_progress_line = true;
}

void erase_progress_line() {
  if (has_progress_line.exchange(false)) std::fputs("\r\033[K", stderr);
}

void print_escaped(std::string_view text, std::FILE* stream) {
  erase_progress_line();
  std::fprintf(stream, "%s\n", escape_controls(text, "\n\t").c_str());
}

int report(const Error& error, bool json) {
  const std::string code(name_of(error.code));
  const std::string message = without_tokens(error.message);
  print_escaped("distrikv: " + code + ": " + message, stderr);
  if (json) print({{"error", {{"code", code}, {"message", message}}}});
  return exit_code_of(error.code);
}

int conclude(const Result<int>& result, bool json) { return result ? *result : report(result.error(), json); }

void print(const Json& json) {
  erase_progress_line();
  std::fputs(http::json_text(json, 2).c_str(), stdout);
}

int print_answer(bool json, const Json& fields, const std::string& text) {
  json ? print(fields) : print_escaped(text);
  return kOk;
}

int print_message(const std::string& message, bool json) {
  return print_answer(json, {{"message", message}}, message);
}

bool is_confirmed(const char* kind, const std::string& name) {
  std::fprintf(stderr, "Type the %s name (%s) to confirm: ", kind, name.c_str());
  std::string typed;
  return std::getline(std::cin, typed) && typed == name;
}

void warn(const std::string& text) { print_escaped("distrikv: warning: " + text, stderr); }

}  // namespace dkv::cli
