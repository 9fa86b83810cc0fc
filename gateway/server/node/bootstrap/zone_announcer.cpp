#include "gateway/server/node/bootstrap/zone_announcer.hpp"

#include <chrono>
#include <stop_token>
#include <utility>

#include "messages/compat.hpp"

namespace dkv {

namespace {

/// Longer than a steward waits for a node that is down.
constexpr std::chrono::milliseconds kZoneAnswerWithin{2'000};
constexpr std::chrono::milliseconds kZoneRetryPause{500};
/// A starting cluster refuses the first attempts, which is not worth a warning.
constexpr int kQuietZoneAttempts = 10;

}  // namespace

PeriodicThread announce_zone(Node& node, const NodeInfo& self, const std::string& zone,
                             std::function<void(LogLevel, std::string_view)> log) {
  if (zone.empty() || zone == self.zone) return {};
  rpc::Control command{rpc::ControlAction::set_zone, "", self.name};
  compat::add_zone(command, zone);
  rpc::Request request;
  request.type = rpc::Type::control;
  request.control = std::make_shared<const rpc::Control>(std::move(command));
  auto announce = [&node, request, zone, say = log, attempts = 0](const std::stop_token&) mutable {
    const rpc::Reply reply = node.call(request, kZoneAnswerWithin);
    if (const auto* error = std::get_if<Error>(&reply.body)) {
      if (++attempts == kQuietZoneAttempts)
        say(LogLevel::warning, "--zone " + zone + " is not registered yet; retrying: " + error->message);
      return PeriodicThread::Next::repeat;
    }
    say(LogLevel::info, "this node is now in zone " + zone);
    return PeriodicThread::Next::finish;
  };
  return PeriodicThread({.name = "zone", .pause = kZoneRetryPause, .first_pause = 0s}, std::move(log),
                        announce);
}

}  // namespace dkv
