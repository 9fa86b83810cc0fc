#include "gateway/common/diagnosis/findings/restore_findings.hpp"

#include <nlohmann/json.hpp>

#include "topology/raise.hpp"

namespace dkv {

namespace {
/// A marker has one number for each shard. The limit bounds the parser's memory if a client writes the key.
constexpr std::size_t kMaxMarkerBytes = std::size_t{256} << 10;
}  // namespace

void add_unfinished_restore(Client& client, const ClusterView& view, Diagnosis& diagnosis) {
  if (!is_raised(view.topology->version)) return;  // a restore does that first
  if (view.server_of(view.topology->owner_of(kRestoreMarkerKey)) == nullptr) return;
  const auto found = client.get(kRestoreMarkerKey);
  if (!found || found->value.size() > kMaxMarkerBytes) return;
  const auto marker = nlohmann::ordered_json::parse(found->value, nullptr, false);
  if (!marker.contains("point") || !marker["point"].is_number_unsigned()) return;
  const std::string point = marker["point"].dump();
  diagnosis.add({.code = FindingCode::restore_unfinished,
                 .what = "The restore of point " + point + " is unfinished.",
                 .impact = {"Keys are missing."},
                 .actions = {{"Unless it is still running, resume it with:",
                              AdvisedCommand::for_cluster({"restore", "BACKUP_DIR", "--point", point})}}});
}

}  // namespace dkv
