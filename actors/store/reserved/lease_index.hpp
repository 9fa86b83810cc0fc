// All leases and markers of a ShardCopy (messages/reserved/leases.hpp), including those of slots that are
// migrating in or have left. Every copy keeps them in memory, so neither a renewal nor a new primary reads
// the disk for them.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <unordered_map>
#include <vector>

#include "messages/operation.hpp"
#include "messages/reserved/leases.hpp"

namespace dkv {

class LeaseIndex {
 public:
  struct Lease {
    LeaseValue value;
    std::uint64_t expires_ms = 0;
  };
  /// A marker. It is void unless is_marker_of() its key's record.
  struct Attachment {
    LeaseId lease;
    Position version;
    std::string key;
  };

  /// With an error, the records could not be read. Such an index stays empty.
  explicit LeaseIndex(std::optional<Error> error = std::nullopt) : error_(std::move(error)) {}
  LeaseIndex(LeaseIndex&&) = default;
  LeaseIndex& operator=(LeaseIndex&&) = default;

  /// Takes the put or the delete of a record whose key starts with kLeasePrefix.
  void apply(const Event& event, Position version);

  const std::optional<Error>& error() const { return error_; }
  std::size_t leases() const { return leases_.size(); }
  std::size_t markers() const { return markers_.size(); }
  /// Its approximate memory, with what a primary needs to follow the leases.
  std::size_t bytes() const;

  /// Pointers are valid until the next apply(). Null if there is none.
  const Lease* find(const LeaseId& lease) const;
  /// It costs one branch if there are no markers.
  const Attachment* marker_of(std::string_view key) const { return markers_.empty() ? nullptr : find(key); }
  /// The lease of the key's record of this version, or LeaseId{}.
  LeaseId lease_of(std::string_view key, Position version) const {
    const Attachment* marker = marker_of(key);
    return marker != nullptr && is_marker_of(marker->version, version) ? marker->lease : LeaseId{};
  }
  /// Visits the leases after `after` in the order of their ids, until `visit` returns false.
  void visit_leases(const LeaseId& after, const std::function<bool(const LeaseId&)>& visit) const;
  /// The leases that markers name, each once.
  std::vector<LeaseId> marked_leases() const;
  /// Visits the lease's markers in key order, until `visit` returns false.
  void visit_markers(const LeaseId& lease, const std::function<bool(const Attachment&)>& visit) const;

 private:
  struct FirstWord {
    std::size_t operator()(const KeyHash& hash) const noexcept;
  };
  struct ByLease {
    bool operator()(const Attachment* left, const Attachment* right) const;
  };

  const Attachment* find(std::string_view key) const;
  void apply_marker(const Event& event, Position version);

  std::optional<Error> error_;
  std::map<LeaseId, Lease> leases_;
  std::unordered_map<KeyHash, Attachment, FirstWord> markers_;
  std::set<const Attachment*, ByLease> by_lease_;
  std::size_t key_bytes_ = 0;
};

/// Adds the key's lease, if it has one, to the result of a get.
inline void report_lease(const Operation& get, const LeaseId& lease, OperationResult& result) {
  if (!lease) return;
  result.ttl_ms = lease.ttl_ms;
  if (get.tells_type) result.lease_id = std::make_shared<const std::string>(to_string(lease));
}

}  // namespace dkv
