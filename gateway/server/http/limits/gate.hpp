// The entrance to one of the server's budgets. A request that cannot reserve here waits in the RoomQueue,
// which closes the gate behind it, so that later requests do not overtake it for ever.
#pragma once

#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string_view>

#include "actors/flow/budget.hpp"

namespace dkv::http {

/// A body or a parsed batch up to this size needs no reservation. One read from the socket takes as much.
inline constexpr std::size_t kUncountedBytes = std::size_t{16} << 10;
/// The event loop receives bodies up to this size. Such answers need no reservation: the socket takes them.
inline constexpr std::size_t kSmallBytes = std::size_t{64} << 10;

/// Thread-safe.
class Gate {
 public:
  /// The state of its queue.
  enum class Demand : std::uint8_t {
    none,
    waiting,    ///< only small amounts may pass the queue
    stalled,    ///< nothing may pass it, and slow transfers move to spools
    contested,  ///< for long, and the sender whose turn it is holds less than another
  };
  struct Options {
    std::size_t spare = 0;     // beyond the limit, for senders that hold nothing
    std::size_t passing = 0;   // amounts up to this may pass a queue that is moving
    std::string_view crowd{};  // completes "too many ..." in a refusal
  };

  Gate(BudgetPtr budget, const Options& options) : options_(options), budget_(std::move(budget)) {}

  const BudgetPtr& budget() const { return budget_; }
  std::string_view crowd() const { return options_.crowd; }

  /// Grows `held` to `amount`, or to the whole budget if that is less. Returns false if too little is left,
  /// or if it is the queue's turn. A reservation of another budget is released first.
  bool reserve(Reservation& held, SenderId sender, std::size_t amount) const;
  /// For the request whose turn it is. The result is empty if it must go on waiting.
  Reservation reserve_in_turn(SenderId sender, std::size_t amount) const;
  /// For memory that is already in use. It may overdraw the budget.
  void count(Reservation& held, SenderId sender, std::size_t amount) const;

  void set_demand(Demand demand) { demand_ = demand; }
  /// Senders that hold more than `fair_amount` must give way.
  void contest(std::uint64_t fair_amount) {
    fair_amount_ = fair_amount;
    demand_ = Demand::contested;
  }
  std::uint64_t fair_amount() const { return fair_amount_; }
  bool is_stalled() const { return demand_ >= Demand::stalled; }
  bool is_contested() const { return demand_ == Demand::contested; }
  /// Returns true to only one caller, who then makes a holder give way.
  bool settle_contest() {
    Demand expected = Demand::contested;
    return demand_.compare_exchange_strong(expected, Demand::stalled);
  }

 private:
  void bind(Reservation& held, SenderId sender) const;

  const Options options_;
  const BudgetPtr budget_;
  std::atomic<Demand> demand_{Demand::none};
  std::atomic<std::uint64_t> fair_amount_{0};
};

/// The reservation that a request must wait for.
struct Need {
  explicit operator bool() const { return gate != nullptr; }
  /// It waits only for a short time, and then comes to the gate again.
  bool is_pause() const { return bytes == 0; }

  Gate* gate = nullptr;  // null: none
  std::size_t bytes = 0;
};

}  // namespace dkv::http
