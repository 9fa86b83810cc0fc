#include "gateway/server/node/bootstrap/founding.hpp"

#include <filesystem>
#include <fmt/core.h>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/common/folder/founding_mark.hpp"
#include "gateway/text/escaping.hpp"
#include "messages/try.hpp"
#include "topology/endpoint.hpp"

namespace dkv {

namespace {

/// A store with another host may be the first node of a cluster that has grown.
bool is_one_node_store_on_loopback(const DaemonOptions& options) {
  if (options.initial || !options.topology.empty() || !options.join.empty()) return false;
  const auto host = parse_host(options.host);
  return !host || is_loopback_host(*host);
}

}  // namespace

Result<std::string> allow_founding(const DaemonOptions& options) {
  const std::string& data = options.data;
  if (!DataFolder::is_taken(data)) {
    if (auto usable = DataFolder::check(data, {}, std::nullopt); !usable) return usable.error();
  }
  // No error: the cluster may have formed while the operator was going from node to node.
  DKV_TRY(const bool has_belonged, has_belonged_to_cluster(data));
  if (has_belonged) return data + " already belongs to a cluster; nothing was changed";
  if (DataFolder::has_seen_cluster(data)) {
    return Error{Errc::in_use,
                 fmt::format("the node of {} has seen a running cluster, and never forms another. If that "
                             "cluster is gone for good, stop the node and empty the folder first",
                             data)};
  }
  if (auto written = write_founding_mark(data); !written) return written.error();
  return fmt::format("{} may now form a new cluster{}", data,
                     options.limits.expects_cluster ? ", once its node runs without --existing-cluster" : "");
}

bool needs_init(const DaemonOptions& options) {
  if (is_one_node_store_on_loopback(options) || options.limits.expects_cluster) return false;
  if (has_founding_mark(options.data)) return false;
  const auto has_belonged = has_belonged_to_cluster(options.data);
  return !has_belonged || !*has_belonged;
}

std::string init_command(const DaemonOptions& options) {
  std::error_code code;
  const auto folder = std::filesystem::absolute(options.data, code);
  return fmt::format("distrikvd --data {} --init", quoted_for_shell(code ? options.data : folder.string()));
}

}  // namespace dkv
