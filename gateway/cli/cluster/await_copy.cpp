#include "gateway/cli/cluster/await_copy.hpp"

#include <chrono>

#include "gateway/cli/console.hpp"
#include "gateway/cli/wait.hpp"
#include "gateway/common/diagnosis/cluster_view.hpp"
#include "gateway/common/diagnosis/measures/fill_progress.hpp"
#include "messages/compat.hpp"
#include "topology/stand_ins.hpp"

namespace dkv::cli {

namespace {

constexpr std::chrono::milliseconds kFillStatusTimeout{2'000};
constexpr std::chrono::milliseconds kFillPause{200};
/// As often as the other commands that wait for a copy report.
constexpr std::chrono::milliseconds kFillNoteInterval{4'000};

struct FillState {
  bool is_in_sync = false;
  std::string note{};  // how far it is, or what holds it up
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
  if (view->server_of(shard->id) == nullptr) return stuck("shard " + shard_name + " is unavailable");
  if (has_current_copy(*shard, node->id)) return FillState{.is_in_sync = true};
  const MemberStatus* copy = view->member(node->id, shard->id);
  if (copy == nullptr) return stuck(node_name + " has not started it");
  if (compat::state_of(*copy) == compat::State::failed) return stuck("it has failed");
  const auto fill = fill_progress(*view, *shard, node->id);
  return FillState{.note = fill && copy->problem.empty() ? describe(*fill) : copy->problem};
}

}  // namespace

Result<void> await_copy(const GlobalOptions& options, const std::string& shard, const std::string& node) {
  const auto made = client_options(options);
  if (!made) return made.error();
  Observer observer(with_deadline(*made, kFillStatusTimeout));
  std::string noted;
  auto note_at = std::chrono::steady_clock::now();
  for (Wait wait("the copy", options.timeout.value_or(kDefaultTimeout));; wait.pause(kFillPause)) {
    const bool had_time = wait.has_time();
    const auto fill = look_at_fill(observer, shard, node);
    if (!fill && !had_time) return fill.error();
    if (!fill) continue;
    if (fill->is_in_sync) return {};
    wait.restart();
    const auto now = std::chrono::steady_clock::now();
    if (fill->note.empty() || fill->note == noted || now < note_at) continue;
    noted = fill->note;
    note_at = now + kFillNoteInterval;
    print_escaped(std::string("shard ").append(shard).append(" on ").append(node).append(": ").append(noted),
                  stderr);
  }
}

}  // namespace dkv::cli
