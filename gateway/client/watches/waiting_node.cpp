#include "gateway/client/watches/waiting_node.hpp"

#include <algorithm>
#include <random>

#include "gateway/client/watches/watch_nodes.hpp"
#include "gateway/text/json_bytes.hpp"

namespace dkv::client {

namespace {

/// Of one request: so long a frozen node can delay the answer.
constexpr std::chrono::milliseconds kWaitSlice{5'000};

std::size_t& last_waiting_turn() {
  thread_local std::size_t turn = std::random_device()();
  return turn;
}

Result<std::optional<PrefixResult>> listing_in(const HttpReply& reply) {
  const Error incomplete{Errc::unavailable, "the response is incomplete"};
  const auto etag = version_in(reply.header("ETag"));
  if (!etag) return incomplete;
  PrefixResult listing{{}, *etag};
  try {
    auto page = nlohmann::ordered_json::parse(reply.body);
    for (nlohmann::ordered_json& item : page.at("items")) {
      auto key = take_bytes(item, "key");
      auto value = take_bytes(item, "value");
      const auto version = version_in(item.value("etag", ""));
      if (!key || !*key || !value || !*value || !version) return incomplete;
      listing.items.push_back({std::move(**key), *version, std::move(**value),
                               item.value("ttl_ms", std::uint64_t{0}), item.value("content_type", "")});
    }
  } catch (const nlohmann::ordered_json::exception&) {
    return incomplete;
  }
  return std::optional(std::move(listing));
}

}  // namespace

WaitingNode::WaitingNode(TopologyPtr topology, CredentialsSource credentials, std::string_view prefix)
    : topology_(std::move(topology)),
      requester_(std::move(credentials)),
      target_("/v1/kv?prefix=" + percent_encoded(prefix)),
      turn_(last_waiting_turn()) {}

Result<std::optional<PrefixResult>> WaitingNode::ask(std::optional<Position> known,
                                                     std::chrono::milliseconds time) {
  const std::string& endpoint = topology_->nodes[turn_ % topology_->nodes.size()].http;
  if (!std::exchange(is_checked_, true)) {
    if (const auto member = WatchNodes({}, topology_).check(requester_, endpoint); !member)
      return member.error();
  }
  time = std::min(time, kWaitSlice);
  const std::string target = target_ + "&wait=" + std::to_string(time.count()) + "ms&slice=true";
  const auto reply =
      requester_.get(endpoint, target, known ? "If-None-Match: \"" + to_string(*known) + "\"\r\n" : "", time);
  if (!reply) return reply.error();
  if (reply->status != 200 && reply->status != 204 && reply->status != 304)
    return Error{Errc::unavailable, endpoint + " returned status " + std::to_string(reply->status)};
  last_waiting_turn() = turn_;
  has_answered_ = true;
  if (reply->status == 200) return listing_in(*reply);
  return std::optional<PrefixResult>();
}

void WaitingNode::move_on(TopologyPtr topology) {
  topology_ = std::move(topology);
  requester_.reload_credentials();
  ++turn_;
  is_checked_ = has_answered_ = false;
}

}  // namespace dkv::client
