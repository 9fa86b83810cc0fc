#include "gateway/cli/restore/new_epochs.hpp"

#include <string>
#include <utility>

#include "gateway/cli/command_session.hpp"
#include "gateway/cli/wait.hpp"
#include "messages/compat.hpp"
#include "messages/try.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kRaisePause{25};
/// A dead node delays the command by this much.
constexpr std::chrono::milliseconds kRaiseStatusTime{1000};
/// Adding a node moves a raised version ahead by up to two seconds, so it may briefly lead a correct clock.
constexpr std::chrono::microseconds kMostVersionLead = std::chrono::seconds(20);

std::uint64_t unix_time_us() {
  const auto now = std::chrono::system_clock::now().time_since_epoch();
  return static_cast<std::uint64_t>(std::chrono::duration_cast<std::chrono::microseconds>(now).count());
}

/// The time, once it is above `old_version`.
Result<std::uint64_t> version_above(std::uint64_t old_version) {
  std::uint64_t now = unix_time_us();
  if (old_version > now + static_cast<std::uint64_t>(kMostVersionLead.count())) {
    return Error{Errc::bad_request, "this machine's clock is " +
                                        std::to_string((old_version - now) / 1'000'000) +
                                        " s behind the backup's topology version, so record versions could "
                                        "repeat. Set the clock"};
  }
  for (const Wait wait("this machine's clock"); now <= old_version; now = unix_time_us())
    wait.pause(kRaisePause);
  return now;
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
  DKV_TRY(const std::uint64_t version, version_above(old_version));
  CommandSession session(options, kRaiseStatusTime);
  const Wait wait("new epochs", patience);
  bool is_chosen = false;
  while (true) {
    const auto view = look_at_cluster(session.observer());
    Result<void> done = view ? Result<void>() : view.error();
    if (done && !is_chosen) {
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
