// A waiting put's position in the queue of its key (K3). Duplicates of the put share it. It is given up with
// the last of them, so it lasts while the put runs as a transaction.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "actors/runtime/time.hpp"
#include "messages/once.hpp"
#include "messages/operation.hpp"

namespace dkv {

class QueuePosition : public std::enable_shared_from_this<QueuePosition> {
 public:
  /// It must outlive its positions.
  class Queue {
   public:
    virtual ~Queue() = default;
    virtual void keep(const std::shared_ptr<QueuePosition>& position, TimePoint now) = 0;
    virtual void leave(QueuePosition& position) = 0;
  };

  QueuePosition(Queue& queue, std::string_view its_key, OnceId its_id, TimePoint began,
                std::uint64_t its_number)
      : key(its_key), id(its_id), since(began), number(its_number), queue_(queue) {}
  ~QueuePosition() { queue_.leave(*this); }
  QueuePosition(const QueuePosition&) = delete;
  QueuePosition& operator=(const QueuePosition&) = delete;

  /// Call when the put is told to repeat. The position then outlasts the call for a moment.
  void keep(TimePoint now) { queue_.keep(shared_from_this(), now); }

  const std::string key;
  const OnceId id;
  const TimePoint since;
  const std::uint64_t number;  // breaks ties, and is the subject of its WaitFor
  LeaseId lease{};
  TimePoint kept_until{};
  bool has_left = false;

 private:
  Queue& queue_;
};

}  // namespace dkv
