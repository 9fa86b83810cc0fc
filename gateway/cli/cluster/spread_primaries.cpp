#include "gateway/cli/cluster/spread_primaries.hpp"

#include <algorithm>
#include <chrono>
#include <set>

#include "gateway/cli/console.hpp"
#include "gateway/cli/global_options.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/measures/primary_spread.hpp"
#include "messages/compat.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kSpreadStatusTimeout{2'000};
/// A primary may wait five seconds for its replica before it rejects a handover.
constexpr std::chrono::milliseconds kSpreadHandoverTimeout{7'000};
constexpr std::chrono::milliseconds kSpreadPause{100};
/// One plan normally suffices. More are needed only while something else moves primaries too.
constexpr unsigned kMaxSpreadPlans = 8;

class PrimarySpreader {
 public:
  explicit PrimarySpreader(const ClientOptions& options)
      : observer_(with_deadline(options, kSpreadStatusTimeout)),
        client_(with_deadline(options, kSpreadHandoverTimeout)) {}

  Result<std::string> preview(const std::string& slots_result) {
    const auto view = look_at_cluster(observer_);
    if (!view) return view.error();
    const auto moves = primary_moves(*view);
    if (moves.empty()) return slots_result;
    const bool moves_slots = !slots_result.starts_with("done");
    return (moves_slots ? slots_result + "; then " : "nothing was changed; first step: ") + "hand over " +
           describe(*view, moves);
  }

  Result<std::string> run(const std::string& slots_result, std::chrono::milliseconds patience) {
    Wait wait("the primaries", patience);
    for (unsigned plans = 0; plans < kMaxSpreadPlans; wait.pause(kSpreadPause)) {
      const std::size_t before = handovers_;
      const auto version = step();
      if (version) return moved_.empty() ? slots_result : compat::done_in(*version);
      if (handovers_ > before) {
        ++plans;
        wait.restart();
      }
      if (!wait.has_time() || exit_code_of(version.error().code) == kUsage) return version.error();
    }
    return Error{Errc::unavailable, "the primaries keep changing: see distrikv status"};
  }

 private:
  /// Carries out one plan. Returns the topology version if nothing was left to do.
  Result<std::uint64_t> step() {
    const auto view = look_at_cluster(observer_);
    if (!view) return view.error();
    for (const ShardInfo& shard : view->topology->shards) {
      const NodeInfo* server = view->server_of(shard.id);
      if (moved_.contains(shard.id) && (server == nullptr || server->id != shard.primary))
        return Error{Errc::unavailable, "shard " + shard.name + " has no primary yet: see distrikv status"};
    }
    const auto moves = primary_moves(*view);
    if (moves.empty()) return settle(*view);
    for (const PrimaryMove& move : moves) {
      const std::string text = describe(*view, {move});
      moved_.insert(move.shard->id);
      const auto done =
          client_.control(view->topology->find_node(move.shard->primary)->rpc,
                          {rpc::ControlAction::hand_over, move.shard->name, view->name_of(move.to)});
      if (!done) {
        // A bad request means that the layout has changed since the view, so the next plan will differ.
        return Error{done.error().code == Errc::bad_request ? Errc::unavailable : done.error().code,
                     "cannot hand over " + text + ": " + done.error().message};
      }
      ++handovers_;
      print_escaped("handed over " + text, stderr);
    }
    return Error{Errc::unavailable, "the new primaries do not serve yet: see distrikv status"};
  }

  /// Makes each serving primary its shard's home, or healing would undo the spread.
  Result<std::uint64_t> settle(const ClusterView& view) {
    for (const ShardInfo& shard : view.topology->shards) {
      const NodeInfo* server = view.server_of(shard.id);
      if (shard.home == NodeId{} || server == nullptr) continue;
      if (const auto done = client_.control(server->rpc, {rpc::ControlAction::set_homes, "", ""}); !done)
        return done.error();
      break;
    }
    return view.topology->version;
  }

  Observer observer_;
  Client client_;
  std::set<ShardId> moved_;  // or perhaps moved
  std::size_t handovers_ = 0;
};

}  // namespace

Result<std::string> spread_primaries(const ClientOptions& options, bool is_dry_run,
                                     const std::string& slots_result) {
  PrimarySpreader spreader(options);
  return is_dry_run ? spreader.preview(slots_result) : spreader.run(slots_result, options.deadline);
}

}  // namespace dkv::cli
