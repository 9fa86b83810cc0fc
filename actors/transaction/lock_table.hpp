// The locks of one primary, and the queue of those who wait for them. Conflicts are resolved by wound-wait
// (T11, T12): the younger waits, and the older takes the lock away.
//
// The table never calls an owner. It leaves a notice, and the owner looks at its lock later.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "actors/transaction/transaction_rules.hpp"
#include "messages/operation.hpp"
#include "messages/peer/attempt.hpp"

namespace dkv {

/// What a lock covers.
struct Footprint {
  std::vector<std::string> shared{};
  std::vector<std::string> exclusive{};
  std::vector<std::string> prefixes{};  // shared, including keys that do not exist

  static Footprint of(std::span<const Operation> operations);
  bool empty() const { return shared.empty() && exclusive.empty() && prefixes.empty(); }
};

/// Whose lock it is.
struct LockOwner {
  /// A `retry` has no lock, but waits for a transaction with its idempotency key.
  enum class Role : std::uint8_t { request, retry, driver, participant, intent };
  Role role{};
  AttemptId attempt{};  // a request or a retry has only a number: the subject of its WaitFor
};

class KeyLock;

class LockTable {
 public:
  using KeyFilter = std::function<bool(std::string_view key)>;

  explicit LockTable(const TransactionRules& rules) : rules_(rules) {}
  LockTable(const LockTable&) = delete;
  LockTable& operator=(const LockTable&) = delete;

  /// No lock is held.
  bool empty() const { return held_.size == 0; }
  /// Whether a held lock conflicts with the operation.
  bool blocks(const Operation& operation) const;
  /// A stuck intent's lock that conflicts with the keys, or null.
  const KeyLock* stuck_lock(const Footprint& keys) const;
  /// The first, or the last, exclusively locked key with `low <= key < high` that `counts`. An empty `high`
  /// is no bound.
  std::optional<std::string> written_key(std::string_view low, std::string_view high, bool last,
                                         const KeyFilter& counts) const;

  /// Whether an intent locks the key, which then must not expire. If so, that lock defers_expiry().
  bool defer_expiry(std::string_view key);
  /// T5: the key has been deleted. Only expiry does that to a locked key. Drops its memory locks.
  void on_removed(std::string_view key);

  /// Owners whose lock was dropped or wounded, or is worth another may_run(). They may no longer exist.
  std::vector<LockOwner> take_notices() { return std::exchange(notices_, {}); }
  bool has_notices() const { return !notices_.empty(); }
  void notify(const LockOwner& owner) { notices_.push_back(owner); }

 private:
  friend class KeyLock;
  struct Entry {
    KeyLock* lock;
    bool is_exclusive;
  };
  using Keys = std::multimap<std::string_view, Entry>;
  struct Index {
    Keys keys;
    std::map<std::uint64_t, KeyLock*> with_prefixes;  // by id
    std::size_t size = 0;

    /// Each appends the locks that conflict, some more than once.
    void find(std::string_view key, bool is_exclusive, std::vector<KeyLock*>& found) const;
    void find_under(std::string_view prefix, std::vector<KeyLock*>& found) const;
    std::vector<KeyLock*> find(const Footprint& keys) const;
  };

  TransactionRules rules_;
  Index held_;
  Index waiting_;
  std::map<std::pair<std::uint64_t, std::uint64_t>, KeyLock*> blocked_;  // by the ids of blocker and waiter
  std::vector<LockOwner> notices_;
  std::uint64_t last_id_ = 0;
};

/// A lock, or a position in the queue for one. Its destructor releases it. The table must outlive it.
class KeyLock {
 public:
  enum class State : std::uint8_t {
    waiting,
    memory,  ///< may be lost at any time
    intent,  ///< stays until its owner releases it
    lost,
  };

  /// A lock that does not begin as `waiting` ignores conflicts.
  KeyLock(LockTable& table, LockOwner owner, LockTicket ticket, Footprint keys, State state = State::waiting);
  ~KeyLock() { leave(); }
  KeyLock(const KeyLock&) = delete;
  KeyLock& operator=(const KeyLock&) = delete;

  /// Whether a waiter may use its keys now. It drops the younger memory locks in its way, and wounds younger
  /// intents. After false, its owner gets a notice when the obstacle is gone.
  bool may_run();
  /// Turns a waiter that may run into a memory lock on `keys`. Whoever waits for it goes on waiting.
  void hold(Footprint keys);
  /// T15, for an intent. The first call gives a notice to all who wait for its keys.
  void mark_stuck();
  /// Of a waiter.
  bool meets_stuck_lock() const { return table_.stuck_lock(keys_) != nullptr; }

  std::uint64_t id() const { return id_; }  ///< unique in its table, and not zero
  const LockOwner& owner() const { return owner_; }
  const LockTicket& ticket() const { return ticket_; }
  const Footprint& keys() const { return keys_; }
  bool is_lost() const { return state_ == State::lost; }
  /// Of an intent: an older transaction waits for it.
  bool is_wounded() const { return is_wounded_; }
  bool defers_expiry() const { return defers_expiry_; }

 private:
  friend class LockTable;

  LockTable::Index& index() const { return state_ == State::waiting ? table_.waiting_ : table_.held_; }
  void link();
  void unlink();
  void leave();
  void drop();
  void wait_for(const KeyLock* blocker);

  LockTable& table_;
  LockOwner owner_;
  LockTicket ticket_;
  Footprint keys_;
  State state_;
  std::uint64_t id_;
  std::uint64_t blocker_ = 0;
  std::vector<LockTable::Keys::iterator> entries_;
  bool is_wounded_ = false;
  bool is_stuck_ = false;
  bool defers_expiry_ = false;
};

}  // namespace dkv
