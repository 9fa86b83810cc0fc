// A participant of scripts/bench coordination on etcd. It always asks the leader. It locks with the Lock
// service and one lease for all its turns, waits with a watch that stays open, and renews its leases on one
// stream, every third of the TTL like etcd's own client.
#include <deque>
#include <mutex>
#include <optional>
#include <thread>

#include "tests/bench/engine/coordination.hpp"
#include "tests/bench/engine/drive.hpp"
#include "tests/bench/engine/grpc_connection.hpp"
#include "tests/bench/engine/protobuf.hpp"

namespace dkv::bench {

namespace {

/// A message with one field.
template <class Value>
std::string message_of(int number, const Value& value) {
  std::string message;
  put_field(message, number, value);
  return message;
}

std::string put_request(const std::string& key) {
  return message_of(1, key) + message_of(2, std::string_view("value"));
}

Result<GrpcConnection> connect_to_leader(const std::vector<std::string>& endpoints) {
  for (const std::string& endpoint : endpoints) {
    const auto socket = connect_to(endpoint);
    if (!socket) continue;
    GrpcConnection connection(*socket, endpoint, {}, 0, {});
    const auto status = connection.ask("/etcdserverpb.Maintenance/Status", {});
    if (status && integer_of(field_of(*status, 1), 2) == integer_of(*status, 4)) return connection;
  }
  return Error{Errc::unavailable, "etcd has no leader"};
}

/// Renews leases on a thread and a connection of its own, and follows the leader.
class KeepAlive {
 public:
  explicit KeepAlive(const Coordination& plan)
      : endpoints_(plan.endpoints), interval_(std::chrono::milliseconds(plan.ttl_seconds * 1000 / 3)) {}

  void add(std::uint64_t lease) {
    const std::lock_guard lock(mutex_);
    due_.emplace_back(Clock::now() + interval_, lease);
  }

 private:
  static constexpr std::size_t kMostUnanswered = 1000;
  static constexpr std::chrono::milliseconds kTick{50};

  void run(const std::stop_token& stop) {
    for (; !stop.stop_requested(); std::this_thread::sleep_for(kTick)) {
      auto connection = connect_to_leader(endpoints_);
      if (!connection) continue;
      const std::uint32_t stream = connection->open("/etcdserverpb.Lease/LeaseKeepAlive");
      while (!stop.stop_requested() && renew(*connection, stream)) std::this_thread::sleep_for(kTick);
    }
  }

  /// A lease stays first in the queue until its renewal is answered.
  bool renew(GrpcConnection& connection, std::uint32_t stream) {
    std::size_t sent = 0;
    std::unique_lock lock(mutex_);
    for (; sent < std::min(due_.size(), kMostUnanswered) && due_[sent].first <= Clock::now(); ++sent)
      connection.write(stream, message_of(1, due_[sent].second), false);
    lock.unlock();
    for (; sent > 0; --sent) {
      const auto answer = connection.read(stream);
      if (!answer) return false;
      add(integer_of(*answer, 2));
      const std::lock_guard again(mutex_);
      due_.pop_front();
    }
    return true;
  }

  std::vector<std::string> endpoints_;
  Clock::duration interval_;
  std::mutex mutex_;
  std::deque<std::pair<Clock::time_point, std::uint64_t>> due_;
  std::jthread thread_{[this](const std::stop_token& stop) { run(stop); }};
};

class EtcdParticipant final : public Participant {
 public:
  EtcdParticipant(const Coordination& plan, GrpcConnection connection)
      : plan_(plan), connection_(std::move(connection)) {}

  Result<void> lock(const std::string& key) override {
    if (auto granted = lease_ == 0 ? grant() : Result<void>(); !granted) return granted;
    const auto answer = connection_.ask("/v3lockpb.Lock/Lock", message_of(1, key) + message_of(2, lease_));
    if (!answer) return answer.error();
    held_ = field_of(*answer, 2);
    return {};
  }

  Result<void> unlock() override { return call("/v3lockpb.Lock/Unlock", message_of(1, held_)); }

  Result<void> put(const std::string& key) override { return call("/etcdserverpb.KV/Put", put_request(key)); }

  Result<void> observe(const std::vector<std::string>& keys) override {
    watch_ = connection_.open("/etcdserverpb.Watch/Watch");
    for (const std::string& key : keys) {
      connection_.write(watch_, message_of(1, message_of(1, key)), false);
      if (const auto created = connection_.read(watch_); !created) return created.error();
    }
    return {};
  }

  Result<void> next_change() override {
    const auto answer = connection_.read(watch_);
    if (!answer) return answer.error();
    if (field_of(*answer, 11).empty()) return Error{Errc::unavailable, "a watch has ended"};
    return {};
  }

  Result<void> put_with_lease(const std::vector<std::string>& keys) override {
    if (auto granted = grant(); !granted) return granted;
    std::string transaction;
    for (const std::string& key : keys)
      put_field(transaction, 2, message_of(2, put_request(key) + message_of(3, lease_)));
    return call("/etcdserverpb.KV/Txn", transaction);
  }

  Result<std::uint64_t> count(const std::string& prefix) override {
    auto leader = connect_to_leader(plan_.endpoints);
    if (!leader) return leader.error();
    const std::string range =
        message_of(1, prefix) + message_of(2, prefix + "\xff") + message_of(9, std::uint64_t{1});
    const auto answer = leader->ask("/etcdserverpb.KV/Range", range);
    if (!answer) return answer.error();
    return integer_of(*answer, 4);
  }

 private:
  Result<void> call(std::string_view method, const std::string& message) {
    const auto answer = connection_.ask(method, message);
    return answer ? Result<void>() : answer.error();
  }

  Result<void> grant() {
    const auto answer = connection_.ask("/etcdserverpb.Lease/LeaseGrant",
                                        message_of(1, static_cast<std::uint64_t>(plan_.ttl_seconds)));
    if (!answer) return answer.error();
    lease_ = integer_of(*answer, 2);
    if (!keep_alive_) keep_alive_.emplace(plan_);
    keep_alive_->add(lease_);
    return {};
  }

  const Coordination& plan_;
  GrpcConnection connection_;
  std::uint64_t lease_ = 0;  // the newest
  std::string held_;         // the key that owns the lock
  std::uint32_t watch_ = 0;
  std::optional<KeepAlive> keep_alive_;
};

}  // namespace

Result<std::unique_ptr<Participant>> join_etcd(const Coordination& plan) {
  auto connection = connect_to_leader(plan.endpoints);
  if (!connection) return connection.error();
  return std::unique_ptr<Participant>(std::make_unique<EtcdParticipant>(plan, std::move(*connection)));
}

}  // namespace dkv::bench
