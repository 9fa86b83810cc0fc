#include "gateway/common/diagnosis/findings/disk_findings.hpp"

#include <algorithm>

#include "gateway/common/diagnosis/findings/copy_findings.hpp"
#include "messages/text/size_text.hpp"

namespace dkv {

bool is_almost_full(const NodeHealth& health) {
  return health.free_bytes < health.disk_bytes / 100 * kLowDiskPercent;
}

void add_disk_warnings(const ClusterView& view, Diagnosis& diagnosis) {
  for (const Answer& answer : view.answers) {
    if (!answer.status || !answer.status->health || !is_almost_full(*answer.status->health) ||
        std::ranges::any_of(answer.status->members, is_read_only))
      continue;
    const NodeHealth& disk = *answer.status->health;
    diagnosis.add(
        {.code = FindingCode::disk_almost_full,
         .subject = {answer.node->name},
         .what = "the disk of " + answer.node->name + " is almost full: " + format_size(disk.free_bytes) +
                 " of " + format_size(disk.disk_bytes) + " are free.",
         .impact = {"A shard refuses writes once the disks that it needs are full."},
         .actions = {{.text = "To see which prefixes use the space, run:",
                      .command = AdvisedCommand::for_cluster({"usage"})},
                     {.text = "Enlarge the disk, free space on it, or move a shard to another node."}}});
  }
}

void link_disk_warnings(Diagnosis& diagnosis) {
  for (Finding& finding : diagnosis.findings) {
    const auto problem = diagnosis.nodes.find(finding.subject.node);
    if (finding.code != FindingCode::disk_almost_full || problem == diagnosis.nodes.end()) continue;
    // A replica that is sick, but not slow, has a full disk.
    const auto is_full = [&](const Finding& symptom) {
      return symptom.code == FindingCode::replica_sick && symptom != slow_replica_symptom(problem->first);
    };
    if (std::ranges::any_of(problem->second.symptoms, is_full)) finding.cause = Cause{problem->first};
  }
}

}  // namespace dkv
