// What one thread sends to the request threads. Calls and replies gather, so that many share one lock and one
// wake-up. Any other message leaves at once, behind them, and so arrives before its consequences can.
#pragma once

#include <utility>
#include <vector>

#include "actors/runtime/zmq/inbox.hpp"

namespace dkv::runtime {

class Outboxes {
 public:
  /// Messages gather for the threads whose number is below `threads`.
  explicit Outboxes(std::size_t threads) : outboxes_(threads) {}

  /// `inbox` is that of thread `number`.
  void post(std::size_t number, Inbox& inbox, const Address& from, const Address& to, Message&& message) {
    if (number < outboxes_.size()) {
      Outbox& outbox = outboxes_[number];
      if (std::holds_alternative<ClientRequest>(message) || std::holds_alternative<ClientReply>(message)) {
        has_gathered_ = true;
        outbox.inbox = &inbox;
        outbox.envelopes.emplace_back(from, to, std::move(message));
        return;
      }
      outbox.flush();
    }
    inbox.post({from, to, std::move(message)});
  }

  void flush() {
    if (!std::exchange(has_gathered_, false)) return;
    for (Outbox& outbox : outboxes_) outbox.flush();
  }

 private:
  struct Outbox {
    std::vector<Envelope> envelopes;
    Inbox* inbox = nullptr;

    void flush() {
      if (!envelopes.empty()) inbox->post(envelopes);
    }
  };

  std::vector<Outbox> outboxes_;
  bool has_gathered_ = false;
};

}  // namespace dkv::runtime
