#include "gateway/node/saved_state.hpp"

#include "actors/keeper/keeper_file.hpp"
#include "actors/runtime/posix_disk.hpp"
#include "gateway/node/data_folder.hpp"
#include "topology/codec.hpp"
#include "topology/lineage.hpp"

namespace dkv {

namespace {
bool is_only_keeper(const SavedState& saved) {
  return saved.accepted && saved.accepted->keepers.size() == 1 &&
         saved.accepted->keepers.front().incarnation == saved.keeper_incarnation;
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
  if (!found) return found.error();
  if (found->text) {
    auto topology = decode_topology(*found->text);
    if (!topology) {
      return Error{Errc::corrupt, file + " cannot be parsed (" + topology.error().message +
                                      "): remove it, and start this node with --join"};
    }
    saved.chosen = std::make_shared<const Topology>(std::move(*topology));
  }
  PosixDisk disk(data + "/" + DataFolder::kKeeperFolder, PosixDisk::Access::read_only);
  if (const auto keeper = KeeperFile::peek(disk)) {
    saved.node = keeper->node;
    saved.keeper_incarnation = keeper->state.incarnation;
    if (auto topology = decode_topology(keeper->state.topology)) {
      // Within one layout, the saved topology has the current addresses: see new_hosts.hpp.
      if (saved.chosen && topology->layout != 0 && saved.chosen->layout == topology->layout)
        topology->nodes = saved.chosen->nodes;
      saved.accepted = std::make_shared<const Topology>(std::move(*topology));
    }
  }
  // What the only keeper accepts is chosen.
  if (is_only_keeper(saved) && saved.accepted->layout != 0 &&
      (!saved.chosen || saved.chosen->version < saved.accepted->version))
    saved.chosen = saved.accepted;
  return saved;
}

Result<void> save_topology(const std::string& data, const Topology& topology) {
  return write_protected(data + "/" + DataFolder::kTopologyFile, encode(topology));
}

bool has_split_from(const SavedState& saved, const Topology& cluster) {
  if (!saved.accepted || !saved.node || saved.accepted->id != cluster.id) return false;
  // Within one history, the file's layout comes before every changed layout.
  if (saved.accepted->layout != 0 || cluster.layout == 0) return false;
  const NodeInfo* here = saved.accepted->find_node(*saved.node);
  const NodeInfo* there = here == nullptr ? nullptr : cluster.find_node(here->name);
  if (there == nullptr || there->peer != here->peer) return false;
  // The only keeper would have accepted the change.
  return is_only_keeper(saved) || is_foreign(cluster, *saved.accepted);
}

bool is_foreign(const Topology& other, const Topology& known) {
  return membership_of(lineage_of(other), lineage_of(known)) == Membership::foreign;
}

}  // namespace dkv
