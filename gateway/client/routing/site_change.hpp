// When a client may follow its seeds to another site (topology/identity.hpp). The cluster may have changed
// its addresses, but a copy may also have started at a seed's address. So no node of its own site may answer.
#pragma once

#include <optional>

#include "gateway/client/connections/transport.hpp"

namespace dkv::client {

class SiteChange {
 public:
  /// A seed reports another site. Returns whether to follow it. `nodes`: how many the client can ask.
  bool on_other_site(std::size_t nodes, Time now) {
    if (!asks_left_) asks_left_ = nodes;
    return now >= allowed_at_;
  }
  /// The next node in turn is asked for its topology.
  void on_asked(Time now) {
    if (asks_left_.value_or(0) > 0 && --*asks_left_ == 0) allowed_at_ = now + kLastAnswerTime;
  }
  /// A node of the client's own site has answered.
  void on_own_site() { *this = {}; }

 private:
  static constexpr std::chrono::seconds kLastAnswerTime{1};

  std::optional<std::size_t> asks_left_;
  Time allowed_at_ = Time::max();
};

}  // namespace dkv::client
