// What Client::lease() and Client::lock() return. A background thread of the client keeps them up to date.
//
// Their const methods do not wait, and any thread may call them. The others and the destructors use the
// Client's connections, so they count as calls of it. They may outlive it. In a child after fork(), alive()
// and held() are false. Releasing or destroying them there does not affect the parent's.
#pragma once

#include <chrono>
#include <functional>
#include <memory>
#include <optional>
#include <span>
#include <stop_token>
#include <string>

#include "messages/lease.hpp"
#include "messages/operation.hpp"
#include "messages/result.hpp"

namespace dkv {

namespace client {
class Dispatcher;
class Renewer;
class LeaseState;
}  // namespace client

/// A lease that is renewed every fifth of its TTL, until it is revoked or destroyed.
class Lease {
 public:
  Lease(Lease&&) noexcept = default;
  /// Revokes the lease that it replaces.
  Lease& operator=(Lease&& other) noexcept;
  /// Revokes it. If that fails, the lease expires.
  ~Lease();

  LeaseId id() const;
  /// Whether it has certainly not expired: a renewal that was sent within 60% of the TTL has committed (L3).
  /// It turns true again if a later renewal succeeds.
  bool alive() const;
  /// Whether it is known to be over for good.
  bool has_ended() const;
  /// When the last successful renewal, or the grant, was sent. On CLOCK_BOOTTIME, which counts a suspend.
  std::chrono::nanoseconds renewed_at() const;
  /// Ends it; its keys are deleted shortly after. A lease that had ended is no error, and later calls do
  /// nothing. After an error it is not renewed either, and expires.
  Result<void> revoke();

 private:
  friend class Client;
  friend class Lock;
  Lease(std::shared_ptr<client::Dispatcher> dispatcher, std::shared_ptr<client::Renewer> renewer, LeaseId id,
        std::chrono::nanoseconds sent_at);
  Result<void> end(const Operation* release);

  std::shared_ptr<client::Dispatcher> dispatcher_;  // null once it is revoked
  std::shared_ptr<client::Renewer> renewer_;
  std::shared_ptr<client::LeaseState> state_;
};

struct LockOptions {
  /// The key's value while the lock is held. In an election it names the leader.
  std::string value{};
  /// Of the lock's lease: how long a dead holder keeps the lock.
  std::chrono::milliseconds ttl{15'000};
  /// Not set: no limit. Zero: one try.
  std::optional<std::chrono::milliseconds> timeout{};
  /// Called on the caller's thread about every 50 ms while it waits. It must not call the client.
  std::function<bool()> is_cancelled{};
  /// Called each time that an attempt has failed because of an outage, and another follows.
  std::function<void(const Error&)> on_outage{};
};

/// A key that this client has created with a lease of its own. A holder can be paused at any moment, so every
/// write needs fencing: check() inside the store, and token() outside (K1).
class Lock {
 public:
  Lock(Lock&&) noexcept = default;
  /// Releases the lock that it replaces.
  Lock& operator=(Lock&& other) noexcept;
  /// Releases it. If that fails, the lock expires.
  ~Lock();

  /// The version with which the key was created. It stays the same, and each later holder's is greater.
  Position token() const;
  /// The key's version: token(), until update() changes it.
  Position version() const;
  /// For an atomic batch, which then fails unless the key is still this holder's. It refers to this lock's
  /// memory. An update() makes the checks from before it fail.
  Operation check() const;
  /// False for good once the key has changed, a node has refused the holder, or no renewal has succeeded for
  /// 60% of the TTL. Release a lost lock too: it may still keep others waiting.
  bool held() const;
  /// Why held() is false, or nothing.
  std::optional<Error> loss() const;
  /// Stopped when held() turns false, also by release(). A std::stop_callback may run on the thread that
  /// renews, so it must not block, call the client or destroy the lock.
  std::stop_token stop_token() const;
  /// Whether the key has been seen deleted or overwritten.
  bool has_changed() const;
  const Lease& lease() const { return lease_; }
  /// Replaces the key's value, and keeps the lock and its token. Errors: loss(), and those of a put.
  Result<void> update(std::string_view value);
  /// Deletes the key if it is unchanged, and revokes the lease. Later calls do nothing.
  /// Errors: condition_failed if the key was no longer this holder's.
  Result<void> release();

 private:
  friend class Client;
  Lock(Lease lease, std::string_view key, Position token);

  Lease lease_;
};

}  // namespace dkv
