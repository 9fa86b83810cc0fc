#include "gateway/client/watches/watch_nodes.hpp"

#include <algorithm>
#include <nlohmann/json.hpp>
#include <span>

namespace dkv::client {

WatchNodes::WatchNodes(std::vector<std::string> given, const TopologyPtr& topology)
    : endpoints_(std::move(given)), given_(endpoints_.size()), has_seeds_(!topology) {
  if (topology) lineage_ = lineage_of(*topology);
}

Result<void> WatchNodes::learn(const std::string& sender, std::string_view text) {
  using Description = nlohmann::ordered_json;
  const auto id_of = [](const Description& object) -> std::uint64_t {
    return std::stoull(object.at("id").get<std::string>(), nullptr, 16);
  };
  Lineage lineage;
  std::vector<std::string> nodes;
  try {
    const Description told = Description::parse(text);
    lineage = {id_of(told), told.at("version").get<std::uint64_t>()};
    lineage.site = std::stoull(told.value("site", "0"), nullptr, 16);
    for (const Description& folder : told.at("keeper_folders"))
      lineage.keepers.push_back({NodeId{}, id_of(folder), folder.at("since").get<std::uint64_t>()});
    for (const Description& node : told.at("nodes")) nodes.push_back(node.at("http").get<std::string>());
  } catch (const std::exception&) {
    return Error{Errc::unavailable, sender + " did not report its topology"};
  }
  const auto seeds = std::span(endpoints_).first(has_seeds_ ? given_ : 0);
  if (lineage_ && is_other_site(lineage, *lineage_) && std::ranges::count(seeds, sender) > 0) {
    if (other_site_at_ == sender) lineage_.reset();
    if (other_site_at_.empty()) other_site_at_ = sender;
  }
  const Membership membership = lineage_ ? membership_of(lineage, *lineage_) : Membership::confirmed;
  if (membership == Membership::foreign)
    return Error{Errc::unavailable, sender + " belongs to another cluster"};
  if (membership == Membership::unconfirmed)
    return Error{Errc::unavailable, sender + " has not joined the watched cluster"};
  other_site_at_.clear();
  if (lineage_ && lineage.version < lineage_->version) return {};
  lineage_ = std::move(lineage);
  endpoints_.resize(given_);
  for (std::string& node : nodes) {
    if (std::find(endpoints_.begin(), endpoints_.end(), node) == endpoints_.end())
      endpoints_.push_back(std::move(node));
  }
  return {};
}

Result<void> WatchNodes::check(HttpRequester& requester, const std::string& endpoint) {
  const auto reply = requester.get(endpoint, "/v1/topology");
  // A proxy may forward only watches.
  if (reply && (reply->status == 401 || reply->status == 403 || reply->status == 404)) return {};
  return learn(endpoint, reply ? std::string_view(reply->body) : std::string_view());
}

}  // namespace dkv::client
