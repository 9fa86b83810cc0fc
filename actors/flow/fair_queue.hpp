// A queue in which senders take turns: the sender that has been charged least goes next. Within one sender,
// connections take turns, and each connection keeps its order.
//
// A sender saves no credit while it has nothing waiting. The owner limits the number of items.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <set>
#include <utility>

namespace dkv {

template <class T>
class FairQueue {
 public:
  /// See Origin::sender.
  using Sender = std::uint64_t;

  bool empty() const { return size_ == 0; }
  std::size_t size() const { return size_; }
  std::size_t size_of(Sender sender) const {
    const auto found = accounts_.find(sender);
    return found == accounts_.end() ? 0 : found->second.size;
  }

  void push(Sender sender, T item, std::uint64_t connection = 0) {
    Account& account = account_of(sender);
    if (account.size++ == 0) waiting_.emplace(account.charged, sender);
    const auto [line, is_new] = account.lines.try_emplace(connection);
    line->second.push_back(std::move(item));
    if (is_new) account.turns.push_back(connection);
    ++size_;
  }

  /// Whose turn it is. Requires !empty().
  Sender next() const { return waiting_.begin()->second; }
  /// The same among the senders that meet `is_eligible`.
  template <class Predicate>
  std::optional<Sender> next(const Predicate& is_eligible) const {
    for (const auto& one : waiting_) {
      if (is_eligible(one.second)) return one.second;
    }
    return std::nullopt;
  }

  /// What pop(sender) returns. Requires size_of(sender) > 0.
  T& front(Sender sender) {
    Account& account = accounts_.at(sender);
    return account.lines.at(account.turns.front()).front();
  }
  /// Charges the sender 1. Requires size_of(sender) > 0.
  T pop(Sender sender) {
    Account& account = accounts_.at(sender);
    const auto line = account.lines.find(account.turns.front());
    T item = std::move(line->second.front());
    line->second.pop_front();
    if (line->second.empty()) {
      account.lines.erase(line);
      account.turns.pop_front();
    } else {
      account.turns.splice(account.turns.end(), account.turns, account.turns.begin());
    }
    floor_ = std::max(floor_, account.charged);
    if (--account.size == 0) waiting_.erase({account.charged, sender});
    --size_;
    charge(sender, 1);
    return item;
  }
  /// Requires !empty().
  T pop() { return pop(next()); }

  /// Adds the cost of an item, in any unit, before or after its work is done.
  void charge(Sender sender, std::uint64_t cost) {
    Account& account = account_of(sender);
    auto entry = waiting_.extract({account.charged, sender});
    account.charged += cost;
    if (entry.empty()) return;
    entry.value().first = account.charged;
    waiting_.insert(std::move(entry));
  }

 private:
  /// The charges of about so many senders with nothing waiting are remembered.
  static constexpr std::size_t kIdleAccounts = 256;

  struct Account {
    std::uint64_t charged = 0;
    std::size_t size = 0;
    std::map<std::uint64_t, std::list<T>> lines{};  // by connection; none is empty
    std::list<std::uint64_t> turns{};               // their connections
  };

  Account& account_of(Sender sender) {
    if (accounts_.size() > 2 * waiting_.size() + kIdleAccounts)
      std::erase_if(accounts_, [](const auto& one) { return one.second.size == 0; });
    Account& account = accounts_[sender];
    if (account.size == 0) account.charged = std::max(account.charged, floor_);
    return account;
  }

  std::map<Sender, Account> accounts_;
  std::set<std::pair<std::uint64_t, Sender>> waiting_;  // by their charges
  std::uint64_t floor_ = 0;                             // where a sender starts
  std::size_t size_ = 0;
};

}  // namespace dkv
