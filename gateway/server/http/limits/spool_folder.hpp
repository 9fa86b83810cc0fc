// Shares disk space and descriptors among the spools of a server. A lone sender may use all of them.
#pragma once

#include <atomic>
#include <cstddef>
#include <functional>
#include <list>
#include <memory>
#include <mutex>
#include <string>

#include "actors/flow/budget.hpp"

namespace dkv::http {

class Spool;

/// Thread-safe. It must outlive its spools.
class SpoolFolder {
 public:
  enum class IfFull { fail, revoke };

  /// With an empty `path` there are no spools. `on_revoke` must make the owners look at Spool::is_revoked().
  /// It is called with a lock held.
  SpoolFolder(std::string path, std::size_t max_files, std::function<void()> on_revoke)
      : path_(std::move(path)), files_(make_budget(max_files)), on_revoke_(std::move(on_revoke)) {}

  /// For at most `max_bytes`. Returns null if there are too many spools, if together they could take more
  /// than a quarter of the free space, or if the file system refuses. With IfFull::revoke, a sender that
  /// holds more than `sender` would loses its newest spools first.
  std::unique_ptr<Spool> create(SenderId sender, std::size_t max_bytes, IfFull if_full);
  const BudgetPtr& bytes() const { return bytes_; }

 private:
  friend class Spool;

  struct Claim {
    Reservation file;
    Reservation bytes;
    bool is_revocable = true;
    std::atomic<bool> is_revoked = false;
  };
  using Claims = std::list<Claim>;

  bool make_available(Budget& budget, SenderId sender, std::size_t amount, IfFull if_full);
  void settle(Claim& claim, std::size_t bytes);
  void remove(Claims::iterator claim);

  const std::string path_;
  const BudgetPtr files_;
  const BudgetPtr bytes_ = make_budget(0);
  const std::function<void()> on_revoke_;
  std::mutex mutex_;  // guards the claims
  Claims claims_;     // newest first
};

}  // namespace dkv::http
