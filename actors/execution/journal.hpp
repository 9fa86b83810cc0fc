// The only way to change a primary's records. Execution and migration write through this interface, and know
// nothing of frames, replicas or commits. CommitQueue (actors/primary) implements it.
#pragma once

#include <optional>
#include <span>

#include "actors/runtime/actor.hpp"
#include "messages/frame.hpp"
#include "messages/result.hpp"

namespace dkv {

class Journal {
 public:
  virtual ~Journal() = default;

  /// Why writers must wait: disk_full or overloaded. Check it first, because appending never fails.
  virtual std::optional<Error> backpressure() const = 0;
  /// Applies the event to the PrimaryState at the position after its head, and queues it for the log.
  /// The event's bytes are copied.
  virtual void append(const Event& event, Effects& out) = 0;
  /// The same for several events. A crash or a failover keeps all of them or none.
  virtual void append_atomically(std::span<const Event> events, Effects& out) = 0;
};

}  // namespace dkv
