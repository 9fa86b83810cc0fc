// What the holder of a Lease, and of its Lock if it has one, knows. The holder's thread and the Renewer both
// update it, and any thread may read it.
#pragma once

#include <atomic>
#include <chrono>
#include <mutex>
#include <optional>
#include <stop_token>
#include <string>
#include <sys/types.h>

#include "messages/operation.hpp"

namespace dkv::client {

/// The time on CLOCK_BOOTTIME.
std::chrono::nanoseconds boot_time();

class LeaseState {
 public:
  /// `sent_at`: when the grant was sent.
  LeaseState(LeaseId id, std::chrono::nanoseconds sent_at);

  const LeaseId& id() const { return id_; }
  const std::string& record_key() const { return record_key_; }
  std::chrono::nanoseconds renewed_at() const { return renewed_at_; }
  bool has_ended() const { return has_ended_; }
  /// Whether this is a copy in a child after fork(), which learns nothing and so trusts nothing.
  bool is_inherited() const;
  bool alive() const;
  void on_renewal(const OperationResult& result, std::chrono::nanoseconds sent_at);
  /// The holder revokes the lease.
  void end();

  /// The functions below require it.
  void become_lock(std::string_view key, Position token);
  bool is_lock() const { return is_lock_; }
  const std::string& lock_key() const { return lock_key_; }
  Position token() const { return token_; }
  Position version() const;
  bool has_changed() const { return has_changed_; }
  /// An end of trust that this finds is final.
  bool held();
  std::optional<Error> loss();
  std::stop_token stop_token() const { return stop_.get_token(); }
  /// Runs the stop token's callbacks if the lock is lost.
  void report_loss();

  /// The read whose result on_read() takes. It refers to this object's memory.
  Operation read() const;
  /// Loses the lock unless the key still has the version `known`, or was changed by an update.
  void on_read(const OperationResult& result, Position known);
  /// A read can see an update before its answer, or without one.
  void begin_update();
  void on_update(const OperationResult& result);

 private:
  void note_refusal(const OperationResult& result);
  void lose(Error cause);

  LeaseId id_;
  std::string record_key_;
  pid_t process_;
  std::atomic<std::chrono::nanoseconds> renewed_at_;
  std::atomic<bool> has_ended_ = false;

  std::string lock_key_;
  Position token_;
  std::atomic<bool> is_lock_ = false;  // set after the two above, which then stay
  std::atomic<bool> has_changed_ = false;
  std::atomic<bool> is_lost_ = false;
  std::stop_source stop_;

  mutable std::mutex mutex_;  // for the members below
  Position version_;
  std::size_t open_updates_ = 0;  // running, or with an unknown outcome
  std::optional<Error> cause_;    // of the loss, unless that is the end of trust
};

}  // namespace dkv::client
