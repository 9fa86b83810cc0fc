#include "gateway/cli/data/export_failure.hpp"

#include <array>
#include <csignal>
#include <cstddef>
#include <poll.h>
#include <string>
#include <string_view>
#include <tuple>
#include <unistd.h>

#include "gateway/cli/console.hpp"
#include "gateway/common/json/json.hpp"
#include "messages/codec/pack.hpp"
#include "topology/access/keys.hpp"

namespace dkv::cli {

namespace {

// Both are set before the handler is installed, and have no destructor that it could outlive.
std::array<char, 128> signal_record{};
std::array<struct sigaction, NSIG> earlier_signal_actions{};

std::string failure_record(const Error& error, Format format) {
  const std::string message = without_tokens(error.message);
  if (format == Format::msgpack) {
    std::string record(kPackedFailureStart);
    Packer(record).text(message);
    return record;
  }
  const Json record{{kFailureField, {{"code", std::string(name_of(error.code))}, {"message", message}}}};
  return http::json_text(record);
}

/// The output may stop within a record, which `import` refuses too.
void write_signal_record(int number) {
  constexpr int kFullPipePatienceMs = 1000;  // a stalled reader must not keep the process alive
  const std::string_view record(signal_record.data());
  if (pollfd output{STDOUT_FILENO, POLLOUT, 0};
      ::poll(&output, 1, kFullPipePatienceMs) > 0 && output.revents == POLLOUT)
    std::ignore = ::write(STDOUT_FILENO, record.data(), record.size());
  ::sigaction(number, &earlier_signal_actions[static_cast<std::size_t>(number)], nullptr);
  std::ignore = std::raise(number);
}

}  // namespace

void write_failure_record(const Error& error, Format format) {
  if (::isatty(STDOUT_FILENO) == 0) std::ignore = write_stdout(failure_record(error, format));
}

int report_failed_export(const Error& error, Format format, bool json) {
  const int code = report(error, json && ::isatty(STDOUT_FILENO) != 0);
  write_failure_record(error, format);
  return code;
}

void write_failure_record_on_signals(Format format) {
  if (::isatty(STDOUT_FILENO) != 0) return;
  failure_record({Errc::unavailable, "the export was interrupted"}, format)
      .copy(signal_record.data(), signal_record.size() - 1);
  struct sigaction action {};
  action.sa_handler = write_signal_record;
  for (const int number : {SIGHUP, SIGINT, SIGTERM}) {
    auto& earlier = earlier_signal_actions[static_cast<std::size_t>(number)];
    if (::sigaction(number, nullptr, &earlier) == 0 && earlier.sa_handler != SIG_IGN)
      ::sigaction(number, &action, nullptr);
  }
}

}  // namespace dkv::cli
