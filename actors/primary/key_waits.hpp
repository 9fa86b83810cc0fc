// Decides when a request with rpc::Wait runs, and wakes it when its key changes. The requests themselves are
// parked in the AdmissionQueue. Only the order of waiting puts is kept here. See README.md.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <tuple>
#include <utility>
#include <vector>

#include "actors/admission/admission_queue.hpp"
#include "actors/admission/queue_position.hpp"
#include "actors/execution/primary_state.hpp"
#include "actors/primary/wait_rules.hpp"
#include "messages/once.hpp"

namespace dkv {

class KeyWaits final : public QueuePosition::Queue {
 public:
  /// If neither field is set, the request runs now, like one that does not wait.
  struct Decision {
    std::optional<WaitFor> parks{};
    bool repeats = false;  ///< answer Errc::repeat
  };

  /// It must outlive every call that it has seen. The references are not used while it is constructed or
  /// destroyed.
  KeyWaits(PrimaryState& state, AdmissionQueue& admission, const WaitRules& rules)
      : state_(state), admission_(admission), rules_(rules) {}
  ~KeyWaits() override;
  KeyWaits(const KeyWaits&) = delete;
  KeyWaits& operator=(const KeyWaits&) = delete;

  /// The idempotency key of a waiting put; zero for a get.
  static OnceId id_of(const rpc::Request& request) {
    return {request.client_id, request.atomic ? request.number : request.operations.front().number};
  }
  /// K3: a put joins its queue on arrival, before it may have to wait for the disk or a migration.
  void enqueue(ShardCall& call, TimePoint now);
  /// Requires a valid wait, and that the call's pages are loaded. `is_locked`: by a transaction.
  Decision decide(ShardCall& call, bool is_locked, TimePoint now);

  /// The key and the lease of each waiting put. The views are valid until a put leaves its queue.
  std::vector<std::pair<std::string_view, LeaseId>> waiting_puts() const;

  /// W2: call it for every event that is appended.
  void on_event(const Event& event) {
    if (admission_.count(WaitReason::change) != 0) wake_for(event);
  }
  /// Call before the AdmissionQueue resumes. Wakes the puts whose predecessor has left.
  void tick(TimePoint now);
  TimePoint wake_at() const;

 private:
  using PositionPtr = std::shared_ptr<QueuePosition>;

  bool may_put(ShardCall& call, bool key_exists, bool is_over, bool is_locked, TimePoint now);
  PositionPtr join(const ShardCall& call);
  void keep(const PositionPtr& position, TimePoint now) override;
  void leave(QueuePosition& position) override;
  QueuePosition* first_of(std::string_view key) const;
  void wake_for(const Event& event);
  void wake_first(std::string_view key);

  PrimaryState& state_;
  AdmissionQueue& admission_;
  WaitRules rules_;

  // The keys are views into the positions.
  std::map<std::tuple<std::string_view, TimePoint, std::uint64_t>, QueuePosition*> by_age_;
  std::map<std::tuple<std::string_view, std::uint64_t, std::uint64_t>, QueuePosition*> by_id_;
  std::map<std::pair<TimePoint, std::uint64_t>, PositionPtr> kept_;  // until their puts are repeated
  std::vector<std::string> advanced_;                                // keys whose first put has left
  std::uint64_t last_number_ = 0;
};

}  // namespace dkv
