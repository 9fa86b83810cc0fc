// A thread's inbox: what other threads have for the actors of this one, in the order in which it came.
//
// Without a limit: the protocols of the actors bound what is in flight (a door gives up to a burst per
// turn, a log answers what it was given), and a queue that could fill up would make one actor wait for
// another. Whoever posts makes a system call only when the thread waits: under load hardly ever.
#pragma once

#include <functional>
#include <mutex>
#include <vector>

#include "actors/runtime/descriptor.hpp"
#include "actors/runtime/message.hpp"

namespace dkv::runtime {

class Inbox {
 public:
  using Order = std::function<void()>;

  /// Throws std::system_error if there is no descriptor left.
  Inbox();

  // From any thread:
  void post(Envelope&& envelope);
  /// What the thread itself is to do.
  void post(Order order);

  // From its own:
  /// Adds what has come to `arrived`, and returns the orders.
  std::vector<Order> take(std::vector<Envelope>& arrived);
  /// False: there is something. Otherwise the descriptor is readable as soon as there is, until awake().
  bool rings();
  void awake();
  int descriptor() const { return bell_.get(); }
  void hush() const;

 private:
  template <class What>
  void add(std::vector<What>& list, What&& what);

  const Descriptor bell_;
  std::mutex mutex_;
  std::vector<Envelope> waiting_;
  std::vector<Order> orders_;
  bool is_asleep_ = false;  // or about to be
};

}  // namespace dkv::runtime
