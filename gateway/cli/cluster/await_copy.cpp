#include "gateway/cli/cluster/await_copy.hpp"

#include <chrono>
#include <thread>

#include "gateway/cli/console.hpp"
#include "gateway/cli/long_task.hpp"
#include "gateway/diagnosis/cluster_view.hpp"
#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kFillStatusTimeout{2'000};
constexpr std::chrono::milliseconds kFillPause{200};

struct FillState {
  bool is_in_sync = false;
  std::uint64_t records = 0;  // of a snapshot
  std::uint64_t total = 0;
  std::string note{};  // what it does apart from that, or what holds it up
};

Result<FillState> look_at_fill(Observer& observer, const std::string& shard_name,
                               const std::string& node_name) {
  const auto view = look_at_cluster(observer, StatusDetail::usage);
  if (!view) return view.error();
  const ShardInfo* shard = view->topology->find_shard(shard_name);
  const NodeInfo* node = view->topology->find_node(node_name);
  const auto stuck = [](const std::string& why) {
    return Error{Errc::unavailable,
                 "the copy was added, but is not in sync: " + why + ". See distrikv status"};
  };
  if (node != nullptr && !view->answers_at(node->id)) return stuck(node_name + " is unreachable");
  if (shard == nullptr || node == nullptr || !is_member(*shard, node->id))
    return Error{Errc::bad_request, "another command has removed the copy before it was in sync"};
  const NodeInfo* source = view->server_of(shard->id);
  if (source == nullptr) return stuck("shard " + shard_name + " is unavailable");
  if (has_current_copy(*shard, node->id)) return FillState{.is_in_sync = true};
  const MemberStatus* copy = view->member(node->id, shard->id);
  if (copy == nullptr) return stuck(node_name + " has not started it");
  if (compat::state_of(*copy) == compat::State::failed) return stuck("it has failed");
  const bool follows_log = copy->problem.empty() && compat::state_of(*copy) != compat::State::copying;
  return FillState{false, copy->copied_records, view->member(source->id, shard->id)->usage.keys,
                   follows_log ? "catching up with the primary's log" : copy->problem};
}

}  // namespace

Result<void> await_copy(const GlobalOptions& options, const std::string& shard, const std::string& node) {
  const auto made = client_options(options);
  if (!made) return made.error();
  Observer observer(with_deadline(*made, kFillStatusTimeout));
  ProgressMeter meter("Copying", ProgressMeter::Unit::records);
  std::string noted;
  for (auto filling_at = std::chrono::steady_clock::now();; std::this_thread::sleep_for(kFillPause)) {
    const auto asked_at = std::chrono::steady_clock::now();
    const auto fill = look_at_fill(observer, shard, node);
    if (!fill && asked_at - filling_at >= options.timeout.value_or(kDefaultTimeout)) return fill.error();
    if (!fill) continue;
    if (fill->is_in_sync) return {};
    filling_at = std::chrono::steady_clock::now();
    if (std::exchange(noted, fill->note) != fill->note && !noted.empty()) {
      meter.clear();
      print_escaped(noted, stderr);
    }
    meter.set_total(fill->total);
    if (fill->records > 0) meter.set_done(fill->records);
  }
}

}  // namespace dkv::cli
