#include "gateway/cli/data/call_settings.hpp"

#include <cstdio>
#include <fstream>
#include <memory>
#include <unistd.h>

#include "gateway/cli/console.hpp"
#include "messages/order_guard.hpp"

namespace dkv::cli {

namespace {

Result<std::string> parse_idempotency_key(const std::string& text) {
  if (text.empty() || text.size() > kMaxIdempotencyKeyBytes)
    return Error{Errc::bad_request, "must have 1 to 255 characters"};
  return text;
}

/// A missing file starts a new session.
Result<Session> load_session(const std::string& path) {
  std::ifstream file(path);
  std::string token;
  std::getline(file, token);
  auto session = parse_session(token);
  if (!session) return Error{Errc::bad_request, path + ": " + session.error().message};
  return session;
}

/// Replaces the file atomically, because another command may be reading it.
Result<void> save_session(const std::string& path, const Session& session) {
  const std::string next = path + ".next-" + std::to_string(getpid());
  std::ofstream file(next);
  file << to_string(session) << '\n';
  file.close();
  if (file && std::rename(next.c_str(), path.c_str()) == 0) return {};
  std::remove(next.c_str());
  return Error{Errc::io_error, path + ": cannot write the session file"};
}

}  // namespace

void CallSettings::declare_read(Usage& usage) {
  usage.flag(
      "--replica", [this] { read_ = ReadMode::replica; },
      "Allow a replica to answer; the result may be stale");
  declare_session(usage);
}

void CallSettings::declare_write(Usage& usage) {
  declare_ack(usage);
  declare_once(usage);
  declare_session(usage);
}

void CallSettings::declare_ack(Usage& usage) {
  usage.choice("--ack", ack_, {{"committed", AckMode::committed}, {"local", AckMode::local}},
               "Wait for all in-sync replicas (committed, the default), or only for the primary (local; a "
               "failover may lose the write)");
}

void CallSettings::declare_once(Usage& usage) {
  usage.parsed("--once", "NAME", once_, parse_idempotency_key,
               "Idempotency key: for 10 minutes, a retry returns the first result");
}

void CallSettings::declare_session(Usage& usage) {
  usage.option("--session", "FILE", session_file_,
               "Keep a session in this file, so that --replica never returns data older than the session has "
               "read or written");
}

Result<int> CallSettings::with_client(
    const GlobalOptions& options,
    const std::function<Result<int>(Client&, const CallOptions&)>& action) const {
  CallOptions call(read_);
  if (!once_.empty()) call.once = OnceId::of(once_);
  call.fixed_order = once_.starts_with(kFixedOrderPrefix);
  if (!session_file_.empty()) {
    auto session = load_session(session_file_);
    if (!session) return session.error();
    call.session = std::make_shared<Session>(std::move(*session));
  }
  auto made = client_options(options, kDefaultDeadline);
  if (!made) return made.error();
  made->on_no_cluster = [](const Error& error) { warn("waiting for the cluster: " + error.message); };
  made->waits_for_transfers = is_bulk_;
  made->ack = ack_;
  made->exactly_once = exactly_once_;
  Client client(std::move(*made));
  const int code = conclude(action(client, call), options.json);
  if (!call.session) return code;
  const auto saved = save_session(session_file_, *call.session);
  return saved ? Result<int>(code) : saved.error();
}

}  // namespace dkv::cli
