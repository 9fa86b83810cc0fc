#include "gateway/common/folder/saved_state.hpp"

#include <algorithm>

#include "actors/keeper/keeper_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/known_identity.hpp"
#include "gateway/common/folder/unreadable_files.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {
bool is_only_keeper(const SavedState& saved) {
  return saved.accepted && saved.accepted->keepers.size() == 1 &&
         saved.accepted->keepers.front().incarnation == saved.keeper_incarnation;
}

Error newer_format_refusal(const std::string& data, const Error& error) {
  return {Errc::wrong_version, "a newer release has written the data folder " + data + " (" + error.message +
                                   "). Start the node with that release; nothing was changed"};
}
}  // namespace

// A rewrite has a newer version and some change, or else addresses from --new-hosts.
const FileFormat kTopologyFormat{
    .is_valid = [](std::string_view text) { return decode_topology(text).has_value(); },
    .is_rewrite =
        [](std::string_view text, std::string_view before) {
          const auto now = decode_topology(text);
          const auto then = decode_topology(before);
          return now && then && differing_bytes(text, before) > 1 &&
                 (now->version != then->version || now->nodes != then->nodes);
        }};

Result<SavedState> read_saved_state(const std::string& data) {
  SavedState saved;
  const std::string file = data + "/" + DataFolder::kTopologyFile;
  const auto found = read_protected(file, kTopologyFormat);
  if (!found && is_unreadable(file)) {
    return Error{found.error().code,
                 found.error().message + ". If that lasts, remove it, and start this node with --join"};
  }
  if (!found) return found.error();
  if (found->text) {
    auto topology = decode_topology(*found->text);
    if (!topology && topology.error().code == Errc::wrong_version)
      return newer_format_refusal(data, topology.error());
    if (!topology) {
      return Error{Errc::corrupt, file + " cannot be parsed (" + topology.error().message +
                                      "): remove it, and start this node with --join"};
    }
    saved.chosen = std::make_shared<const Topology>(std::move(*topology));
  }
  auto identity = read_founders_file(data);
  if (!identity) return identity.error();
  saved.founders = std::move(identity->founders);
  saved.site = identity->site;
  PosixDisk disk(data + "/" + DataFolder::kKeeperFolder, PosixDisk::Access::read_only);
  if (const auto keeper = KeeperFile::peek(disk)) {
    saved.node = keeper->node;
    saved.keeper_incarnation = keeper->state.incarnation;
    if (auto topology = decode_topology(keeper->state.topology)) {
      // Within one layout, the saved topology has the current addresses: see new_hosts.hpp.
      if (saved.chosen && saved.chosen->layout == topology->layout) topology->nodes = saved.chosen->nodes;
      saved.accepted = std::make_shared<const Topology>(std::move(*topology));
    } else if (topology.error().code == Errc::wrong_version) {
      return newer_format_refusal(data, topology.error());
    }
  }
  // An unchanged topology is saved only for its addresses.
  if (saved.chosen && !saved.chosen->is_changed()) saved.chosen.reset();
  // What the only keeper accepts is chosen.
  if (is_only_keeper(saved) && saved.accepted->layout != 0 &&
      (!saved.chosen || saved.chosen->version < saved.accepted->version))
    saved.chosen = saved.accepted;
  return saved;
}

const TopologyPtr& SavedState::newest() const {
  return !accepted || (chosen && chosen->version > accepted->version) ? chosen : accepted;
}

ClusterIdentity SavedState::identity(std::uint64_t cluster) const {
  ClusterIdentity own{founders, newest() ? lineage_of(*newest()) : Lineage{cluster}};
  own.lineage.site = site;
  return own;
}

bool SavedState::rejects(const ReportedTopology& reported) const {
  return reported.is_foreign_to(identity(reported.topology->id)) || has_split_from(*this, reported);
}

Result<void> save_topology(const std::string& data, const Topology& topology) {
  return write_protected(data + "/" + DataFolder::kTopologyFile, encode(topology));
}

Result<void> save_addresses(const std::string& data, const Topology& first) {
  if (first.is_changed()) return {};
  if (first.change != 0) return save_topology(data, first);
  const auto saved = read_saved_state(data);
  if (!saved) return saved.error();
  const TopologyPtr& known = saved->accepted;
  if (!known || known->is_changed() || known->nodes == first.nodes) return {};
  Topology moved = *known;
  moved.nodes = first.nodes;
  return save_topology(data, moved);
}

bool has_split_from(const SavedState& saved, const ReportedTopology& reported) {
  const Topology& cluster = *reported.topology;
  if (!saved.accepted || !saved.node || saved.accepted->id != cluster.id) return false;
  if (reported.is_other_site_of(saved.identity(cluster.id))) return false;
  // Within one history, the file's layout comes before every changed layout.
  if (saved.accepted->layout != 0 || cluster.layout == 0) return false;
  const NodeInfo* here = saved.accepted->find_node(*saved.node);
  const NodeInfo* there = here == nullptr ? nullptr : cluster.find_node(here->name);
  if (there == nullptr || there->peer != here->peer) return false;
  // This folder has founded that cluster, so it was rolled back (N11).
  if (saved.accepted->format_9 && std::ranges::count(reported.founders, saved.keeper_incarnation) > 0)
    return false;
  // The only keeper would have accepted the change.
  return is_only_keeper(saved) || reported.is_foreign_to(saved.identity(cluster.id));
}

}  // namespace dkv
