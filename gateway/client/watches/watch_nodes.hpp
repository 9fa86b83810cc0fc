// The HTTP endpoints through which a watch can continue, as the cluster changes.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "gateway/client/watches/http_requester.hpp"
#include "messages/result.hpp"
#include "topology/lineage.hpp"

namespace dkv::client {

class WatchNodes {
 public:
  /// Without a `topology`, the first node that answers decides which cluster is watched. The watch then also
  /// follows a given endpoint to another site, once all other endpoints have failed.
  WatchNodes(std::vector<std::string> given, const TopologyPtr& topology);

  /// The given endpoints, which may be proxies, and then the cluster's other nodes.
  const std::vector<std::string>& endpoints() const { return endpoints_; }
  /// Takes a node's JSON description of its cluster. Errors: unavailable if that is not the watched one.
  Result<void> learn(const std::string& sender, std::string_view text);
  /// Asks the endpoint for that description.
  Result<void> check(HttpRequester& requester, const std::string& endpoint);

 private:
  std::vector<std::string> endpoints_;
  const std::size_t given_;
  const bool has_seeds_;
  std::optional<Lineage> lineage_;
  std::string other_site_at_;  // the first seed that has reported one since the last member answered
};

}  // namespace dkv::client
