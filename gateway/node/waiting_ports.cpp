#include "gateway/node/waiting_ports.hpp"

#include <memory>
#include <utility>

#include "actors/reply.hpp"
#include "topology/codec.hpp"

namespace dkv {

namespace {

/// Stands in for the router. Only nodes ask for a topology with founders, so clients never get the offer.
class OfferActor final : public Actor {
 public:
  OfferActor(TopologyPtr offer, NodeId self, bool may_form)
      : offer_(std::move(offer)), self_(self), may_form_(may_form) {}

  void on_message(Envelope&& envelope, TimePoint /*now*/, Effects& out) override {
    auto* const asked = std::get_if<ClientRequest>(&envelope.message);
    if (asked == nullptr) return;
    const rpc::Request& request = asked->request;
    rpc::Reply reply{request.request_id, Error{Errc::unavailable, refusal()}};
    if (may_form_ && request.type == rpc::Type::topology && request.with_founders)
      reply.body = rpc::TopologyReply{offer_->version, encode(*offer_), Founders{}};
    send_reply(self_, std::move(asked->origin), std::move(reply), out);
  }

 private:
  std::string refusal() const {
    return "node " + offer_->find_node(self_)->name +
           (may_form_ ? " is waiting to form its cluster" : " is waiting for a cluster that it saw earlier") +
           "; see its log";
  }

  TopologyPtr offer_;
  NodeId self_;
  bool may_form_;
};

}  // namespace

WaitingPorts::WaitingPorts(const NodeSecurity& security, const TopologyPtr& offer, NodeId self,
                           const std::string& address, bool may_form)
    : world_({.self = self,
              .topology = offer,
              .log = [](LogLevel, std::string_view) {},  // the waiting node reports on each host itself
              .on_introduction = [this](const ReportedTopology& reported) { take_introduction(reported); },
              .access = security.access(),
              .listen = address}) {
  world_.spawn(kMainThread, {self, Role::router, {}}, std::make_unique<OfferActor>(offer, self, may_form));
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
