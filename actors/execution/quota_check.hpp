// What a primary's writes need from its quotas. ShardQuotas (actors/quota) implements it.
#pragma once

#include <cstddef>
#include <optional>

#include "messages/frame.hpp"
#include "messages/operation.hpp"
#include "messages/result.hpp"

namespace dkv {

class WriteBatch;

class QuotaCheck {
 public:
  virtual ~QuotaCheck() = default;

  /// Why the operation must not store a value of this size after the `pending` writes: disk_full. A part of
  /// a transaction cannot wait for a quota, and gets unavailable instead.
  virtual std::optional<Error> refusal(const Operation& operation, std::size_t value_bytes,
                                       const WriteBatch& pending, bool is_part) = 0;
  /// Call it once the event is the head, and before it is applied.
  virtual void before_event(const Event& event) = 0;
};

}  // namespace dkv
