// Where a primary's components leave messages that must not be sent before an event is committed.
// CommitQueue (actors/primary) implements it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>

#include "actors/runtime/actor.hpp"

namespace dkv {

/// The component that a message is from.
enum class Topic : std::uint8_t { snapshot, backup, migration, transaction, key_lease };

struct PendingMessage {
  /// Names a peer's request, which the peer may repeat.
  struct Request {
    Address from;
    std::uint64_t process = 0;
    std::uint64_t number = 0;
    bool operator==(const Request&) const = default;
  };

  Topic topic{};
  Seq depends_on;
  /// R7. Committed records that name their log position need none, because they are true under any primary.
  bool needs_lease = true;
  Request answers{};
  std::size_t bytes = 0;  ///< counted among the unsent replies
  /// Exactly one of these is called, unless the message is cancelled. Neither may use the Outbox. `fail` may
  /// be empty.
  std::function<void(TimePoint now, Effects&)> send{};
  std::function<void(const std::string& reason, Effects&)> fail{};
};

class Outbox {
 public:
  virtual ~Outbox() = default;

  /// The sender must limit how many messages it has pending.
  virtual void post(PendingMessage&& message) = 0;
  virtual std::size_t count(Topic topic) const = 0;
  virtual bool has_answer_to(Topic topic, const PendingMessage::Request& request) const = 0;
  /// Drops the topic's answers to members of `shard`.
  virtual void cancel(Topic topic, ShardId shard) = 0;
  /// Fails all of the topic's messages.
  virtual void fail(Topic topic, const std::string& reason, Effects& out) = 0;
};

}  // namespace dkv
