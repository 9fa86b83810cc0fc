#include "gateway/server/node/bootstrap/one_node_store.hpp"

#include <filesystem>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <xxhash.h>

#include "gateway/common/folder/data_folder.hpp"
#include "gateway/server/node/bootstrap/own_host.hpp"
#include "topology/generate.hpp"
#include "topology/toml.hpp"

namespace dkv {
namespace {

constexpr std::string_view kOneNodeStorePrefix = "store-";

/// The name determines the cluster id, so separate stores need different names. It is not random, so that an
/// interrupted first start can be repeated, and a wiped first node can be called back by its cluster.
std::string new_store_name(const std::string& data) {
  std::error_code ignored;
  const auto folder = (std::filesystem::absolute(data, ignored) / "").lexically_normal();
  const std::string place = machine_name() + folder.string();
  return std::string(kOneNodeStorePrefix) + std::to_string(XXH32(place.data(), place.size(), 0));
}

std::string toml_assignment(const std::string& key, const std::string& value) {
  return key + " = \"" + value + "\"\n";
}

}  // namespace

bool began_as_one_node_store(const Topology& topology) {
  return topology.name.starts_with(kOneNodeStorePrefix);
}

Result<TopologyPtr> one_node_store(const TopologySources& sources, const TopologyPtr& saved) {
  const std::string host = sources.options.host.empty() ? "127.0.0.1" : sources.options.host;
  if (const auto valid = node_addresses(host, sources.options.clients); !valid) return valid.error();
  const std::string name =
      saved && began_as_one_node_store(*saved) ? saved->name : new_store_name(sources.options.data);
  const std::string text =
      "[cluster]\n" + toml_assignment("name", name) +  //
      "[[node]]\n" + toml_assignment("name", sources.options.node) + toml_assignment("host", host) +
      toml_assignment("clients", sources.options.clients) + port_lines(sources.options.ports) +  //
      "[[shard]]\n" + toml_assignment("name", "main") + toml_assignment("primary", sources.options.node);
  auto topology = parse_topology(text, "one-node store");
  if (!topology) return topology.error();
  if (!DataFolder::check(sources.options.data, sources.options.node, topology->id)) {
    return Error{Errc::bad_request, "the data folder " + sources.options.data +
                                        " belongs to a cluster: specify --topology FILE, or --join HOST:PORT "
                                        "of a running node"};
  }
  if (!saved) sources.say("neither --topology nor --join is set: starting a one-node store on " + host);
  return std::make_shared<const Topology>(std::move(*topology));
}

}  // namespace dkv
