#include "gateway/server/node/topology_review.hpp"

#include <algorithm>
#include <utility>

#include "gateway/common/folder/saved_state.hpp"
#include "gateway/server/node/bootstrap/discovery.hpp"
#include "gateway/server/node/bootstrap/forgotten_node.hpp"
#include "gateway/server/node/bootstrap/initial_hosts.hpp"
#include "messages/compat.hpp"
#include "topology/removed_nodes.hpp"

namespace dkv {

namespace {

constexpr std::chrono::seconds kFirstAsksOthersAfter{3};
constexpr std::chrono::seconds kAsksOthersAfter{10};
/// Short, because clients may write to the wrong store meanwhile.
constexpr std::chrono::seconds kAsksListedAfter{3};
/// After the start, for an empty replica to get its first keys.
constexpr std::chrono::seconds kFirstCatchUpTime{10};

/// False while the copy is being opened, and if it cannot be read. Its count omits uncommitted events.
bool knows_its_keys(const MemberStatus& copy) {
  const compat::State state = compat::state_of(copy);
  return copy.damage.empty() && copy.commit >= copy.head && (copy.ready || state == compat::State::other);
}

}  // namespace

TopologyReview::TopologyReview(const NodeSetup& setup, const NodeInfo& self, Layout& layout,
                               KnownIdentity& identity, Status status)
    : setup_(setup),
      self_(self),
      layout_(layout),
      identity_(identity),
      status_(std::move(status)),
      asks_at_(started_ + kFirstAsksOthersAfter) {}

void TopologyReview::take_introduction(const ReportedTopology& introduction) {
  {
    const ClusterIdentity own = identity_.get();
    const auto rank = [&](const ReportedTopology& one) {
      return std::pair(!one.is_foreign_to(own), one.topology->version);
    };
    const std::lock_guard lock(mutex_);
    if (!introduced_.topology || rank(introduction) > rank(introduced_)) introduced_ = introduction;
  }
  if (layout_.known()->layout == 0) setup_.wake();  // this node may be serving a second cluster
}

ReportedTopology TopologyReview::introduced() {
  const std::lock_guard lock(mutex_);
  return introduced_;
}

void TopologyReview::set_silent(std::vector<NodeId> nodes) {
  const std::lock_guard lock(mutex_);
  silent_ = std::move(nodes);
}

std::vector<NodeId> TopologyReview::silent() {
  const std::lock_guard lock(mutex_);
  return silent_;
}

std::optional<ReportedTopology> TopologyReview::check_introductions() {
  return if_outdated_by(introduced(), false);
}

/// Repeats check_not_apart(), because the listed hosts may have been down when this node started.
bool TopologyReview::is_apart() {
  if (is_apart_.valid()) return is_apart_.wait_for(0s) == std::future_status::ready && is_apart_.get();
  const auto now = std::chrono::steady_clock::now();
  const TopologyPtr known = layout_.known();
  if (now < asks_listed_at_ || known->nodes.size() != 1 ||
      unknown_listed_endpoints(setup_.options, *known).empty())
    return false;
  asks_listed_at_ = now + kAsksListedAfter;
  is_apart_ = std::async(std::launch::async, [this, known] {
    try {
      return !check_not_apart(setup_.security, setup_.options, *known);
    } catch (const std::exception& error) {
      listed_failures_.report(error);
      return false;
    }
  });
  return false;
}

std::optional<ReportedTopology> TopologyReview::ask_others(bool is_isolated) {
  if (is_apart()) return ReportedTopology{};  // the restart refuses, and says why
  if (answer_.valid()) {
    if (answer_.wait_for(0s) != std::future_status::ready) return std::nullopt;
    return if_outdated_by(answer_.get(), true);
  }
  const auto now = std::chrono::steady_clock::now();
  const bool misses_nodes = is_isolated || !silent().empty();
  if (misses_nodes && now < asks_at_) return std::nullopt;
  asks_at_ = now + kAsksOthersAfter;
  if (is_isolated) return ask_while_isolated();
  if (misses_nodes) {
    answer_ = std::async(std::launch::async, [this] {
      try {
        return ask_silent_nodes(setup_.security, *layout_.known(), self_.id, silent(), identity_.get());
      } catch (const std::exception& error) {
        silent_failures_.report(error);
        return ReportedTopology{};
      }
    });
  }
  return std::nullopt;
}

std::optional<ReportedTopology> TopologyReview::ask_while_isolated() {
  if (auto newer = if_outdated_by(introduced(), true)) return newer;
  const ClusterIdentity own = identity_.get();
  const TopologyPtr known = layout_.known();
  const NewHosts& hosts = setup_.options.new_hosts;
  if (hosts.empty()) return if_outdated_by(ask_other_nodes(setup_.security, *known, self_.name, own), true);
  const ReportedTopology told = ask_moved_nodes(setup_.security, *known, self_.name, own, hosts, {});
  if (!told.is_other_site_of(own)) return if_outdated_by(told, true);
  return ReportedTopology{};  // the restart asks them again, and takes their site
}

std::optional<ReportedTopology> TopologyReview::if_outdated_by(const ReportedTopology& reported,
                                                               bool is_cut_off) {
  return is_outdated_by(reported, is_cut_off) ? std::optional(reported) : std::nullopt;
}

/// A node that reads the register learns of changes from there, and needs no restart.
bool TopologyReview::is_outdated_by(const ReportedTopology& reported, bool is_cut_off) {
  const TopologyPtr& other = reported.topology;
  if (other == nullptr) return false;
  const TopologyPtr own = layout_.known();
  // Only a rollback leads back to the layout of the file.
  if (other->layout == 0 && !(own->layout != 0 && own->format_9 && other->format_9)) return false;
  if (other->find_node(self_.id) != nullptr && revives_removed_node(*other, *own)) return false;
  // A cluster that an operator has moved with --new-hosts is no accident, so its nodes never leave it.
  if (own->layout == 0 && identity_.get().lineage.site == 0) {
    const auto saved = read_saved_state(setup_.options.data);
    if (saved && has_split_from(*saved, reported)) return may_leave_for(*other);
  }
  return (is_cut_off || !layout_.newest()) && other->version > own->version && other->nodes != own->nodes &&
         !reported.is_foreign_to(identity_.get());
}

/// A wiped node that has bootstrapped a second cluster cannot be told from a node of a new cluster with the
/// same file. So it returns to the first one only if it has no keys.
bool TopologyReview::may_leave_for(const Topology& first) {
  const auto status = status_();
  if (!status || !std::ranges::all_of(status->members, knows_its_keys)) return false;
  const auto has_keys = [](const MemberStatus& copy) { return copy.usage.keys > 0; };
  // Without copies, it may be a keeper that other nodes' keys depend on.
  if (status->members.empty() ? status->isolated : std::ranges::none_of(status->members, has_keys)) {
    return std::ranges::all_of(status->members, &MemberStatus::ready) ||
           std::chrono::steady_clock::now() >= started_ + kFirstCatchUpTime;
  }
  if (!std::exchange(has_refused_to_leave_, true)) {
    const auto other =
        std::ranges::find_if(first.nodes, [&](const NodeInfo& node) { return node.name != self_.name; });
    setup_.log(LogLevel::error,
               "another cluster from the same topology file expects this node at " + self_.peer +
                   ". This node has data of its own, so it does not join. To join, export the keys that you "
                   "need, stop the node, empty its data folder, and start it with --join " +
                   (other != first.nodes.end() ? *other : first.nodes.front()).rpc);
  }
  return false;
}

}  // namespace dkv
