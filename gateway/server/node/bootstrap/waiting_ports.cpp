#include "gateway/server/node/bootstrap/waiting_ports.hpp"

#include <memory>
#include <utility>

#include "actors/reply.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {

/// Stands in for the router. Only nodes ask for a topology with founders, so clients never get the offer.
class OfferActor final : public Actor {
 public:
  OfferActor(TopologyPtr offer, NodeId self, std::string obstacle)
      : offer_(std::move(offer)), self_(self), obstacle_(std::move(obstacle)) {}

  void on_message(Envelope&& envelope, TimePoint /*now*/, Effects& out) override {
    auto* const asked = std::get_if<ClientRequest>(&envelope.message);
    if (asked == nullptr) return;
    const rpc::Request& request = asked->call->request;
    rpc::Reply reply{request.request_id, Error{Errc::unavailable, refusal()}};
    if (obstacle_.empty() && request.type == rpc::Type::topology && request.with_founders)
      reply.body = rpc::TopologyReply{offer_->version, encode(*offer_), Founders{}};
    send_reply(self_, std::move(asked->call), std::move(reply), out);
  }

 private:
  std::string refusal() const {
    if (!obstacle_.empty()) return obstacle_;
    return "node " + offer_->find_node(self_)->name + " is waiting to form its cluster; see its log";
  }

  TopologyPtr offer_;
  NodeId self_;
  std::string obstacle_;
};

}  // namespace

WaitingPorts::WaitingPorts(const NodeSecurity& security, const TopologyPtr& offer, NodeId self,
                           const std::string& address, std::string obstacle)
    : world_({.self = self,
              .topology = offer,
              .log = [](LogLevel, std::string_view) {},  // the waiting node reports on each host itself
              .on_introduction = [this](const ReportedTopology& reported) { take_introduction(reported); },
              .access = security.access(),
              .listen = address}) {
  world_.spawn(kMainThread, {self, Role::router, {}},
               std::make_unique<OfferActor>(offer, self, std::move(obstacle)));
}

ReportedTopology WaitingPorts::caller() const {
  const std::lock_guard lock(mutex_);
  return caller_;
}

void WaitingPorts::take_introduction(const ReportedTopology& reported) {
  const std::lock_guard lock(mutex_);
  caller_ = reported;
}

}  // namespace dkv
