#include "gateway/cli/restore/new_epochs.hpp"

#include <algorithm>
#include <string>
#include <utility>

#include "gateway/cli/command_session.hpp"
#include "gateway/cli/wait.hpp"
#include "messages/compat.hpp"
#include "messages/try.hpp"
#include "topology/clock_version.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kRaisePause{25};
/// A dead node delays the command by this much.
constexpr std::chrono::milliseconds kRaiseStatusTime{1000};
/// Adding a node can move a raised version ahead by two seconds, so it may briefly lead a correct clock.
constexpr std::uint64_t kMostVersionLead = 20'000'000;
/// More versions than a cluster counts by itself, also by adding nodes and rebuilding its keepers.
constexpr std::uint64_t kStepBeyondClock = 200'000'000;

std::uint64_t version_of_now() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return clock_version(std::chrono::floor<std::chrono::microseconds>(now));
}

/// A version above those of the cluster and of `old_version`: the time's, unless that lags far behind them. A
/// cluster that was founded under a fast clock stays ahead of a correct one. The step beyond it varies, so
/// that two restores of one backup get different versions.
std::uint64_t version_above(std::uint64_t old_version, std::uint64_t own_version) {
  std::uint64_t now = version_of_now();
  if (const std::uint64_t highest = std::max(old_version, own_version); highest > now + kMostVersionLead)
    return highest + kStepBeyondClock + now % kStepBeyondClock;
  for (const Wait wait("this machine's clock"); now <= old_version; now = version_of_now())
    wait.pause(kRaisePause);
  return std::max(now, own_version + 1);
}

/// A primary that has not heard of the new epoch yet would still hand out old versions.
Result<void> check_new_epochs(const ClusterView& view, std::uint64_t version) {
  for (const ShardInfo& shard : view.topology->shards) {
    if (view.slots_of(shard.id) == 0) continue;  // it begins another epoch when it gets some
    const NodeInfo* server = view.server_of(shard.id);
    if (server == nullptr || view.member(server->id, shard.id)->epoch.value < version)
      return Error{Errc::unavailable,
                   "shard " + shard.name + " has no primary in a new epoch: see distrikv status"};
  }
  return {};
}

/// Asks the nodes that reach the keepers, until one has an answer.
Result<void> send_raise(CommandSession& session, const ClusterView& view, std::uint64_t version) {
  rpc::Control command{rpc::ControlAction::raise_epochs, "", ""};
  compat::set_min_version(command, version);
  Error failure{Errc::unavailable, "no node reaches a majority of the keepers"};
  for (const Answer& answer : view.answers) {
    if (!answer.status || answer.status->isolated) continue;
    const auto done = session.send(answer.node->rpc, command);
    if (done) return {};
    failure = done.error();
    if (failure.code != Errc::unknown_outcome && failure.code != Errc::overloaded) break;
    failure.code = Errc::unavailable;
  }
  return failure;
}

}  // namespace

Result<bool> has_no_keys(Client& client) {
  ScanOptions first;
  first.keys_only = true;
  first.limit = 1;
  do {
    DKV_TRY(auto page, client.scan(first));
    if (!page.items.empty()) return false;
    first.cursor = std::move(page.cursor);
  } while (!first.cursor.empty());
  return true;
}

Result<void> raise_epochs(const ClientOptions& options, std::uint64_t old_version,
                          std::chrono::milliseconds patience, bool awaits_primaries) {
  CommandSession session(options, kRaiseStatusTime);
  const Wait wait("new epochs", patience);
  std::uint64_t version = 0;
  bool is_chosen = false;
  while (true) {
    const auto view = look_at_cluster(session.observer());
    Result<void> done = view ? Result<void>() : view.error();
    if (done && !is_chosen) {
      if (version == 0) version = version_above(old_version, view->topology->version);
      done = send_raise(session, *view, version);
      is_chosen = done.has_value();
    }
    if (done && awaits_primaries) done = check_new_epochs(*view, version);
    if (done) return {};
    if (done.error().code == Errc::forbidden)
      return Error{Errc::forbidden, "raising the epochs needs the role admin"};
    if (done.error().code != Errc::unavailable || !wait.try_pause(kRaisePause)) return done;
  }
}

}  // namespace dkv::cli
