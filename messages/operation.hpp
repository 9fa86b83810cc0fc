// What a client asks of a key, and what it is told: the same for HTTP, rpc, C++ and Python.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "messages/ids.hpp"
#include "messages/lease.hpp"
#include "messages/result.hpp"

namespace dkv {

enum class OpCode : std::uint8_t {
  get = 1,
  put = 2,
  remove = 3,
  increment = 4,
  touch = 5,  ///< gives the record that is there another time to live
  check = 6,  ///< tests its condition, and writes nothing
  // The operations on leases. The key of a grant only chooses the slot. That of the others is lease_key().
  lease_grant = 7,  ///< with a limited TTL; the result's value is the id
  lease_renew = 8,
  lease_revoke = 9,
  lease_check = 10,  ///< the result has the time that is left
};

/// How long a record is to live. When its time is over it is removed, as if by a delete.
struct Ttl {
  enum class Kind : std::uint8_t {
    forever = 0,
    keep = 1,     ///< what is left of the one that is there; for ever where nothing is. put only
    limited = 2,  ///< so long from when the primary takes it
    lease = 3,    ///< as long as a lease: see Operation::attach(). put and touch only
  };
  Kind kind = Kind::forever;
  std::uint64_t ms = 0;  // limited: 1 to kMaxTtlMs; lease: the lease's
  bool operator==(const Ttl&) const = default;
};
/// A hundred years.
inline constexpr std::uint64_t kMaxTtlMs = std::uint64_t{36'525} * 24 * 60 * 60 * 1000;

/// Refuses a TTL that a user has given if it is above 50 years and below 99, because that is probably a Unix
/// time. A century is the usual way to say "never". Stored records may have any TTL up to kMaxTtlMs.
Result<void> check_not_timestamp(std::uint64_t ttl_ms);

/// One row of the operation table. The table drives the rpc encoding, validation, HTTP routes, batches,
/// metric labels and retries. Only the executor (actors/execution) knows what an operation does.
struct OperationKind {
  /// What Operation::key names.
  enum class Subject : std::uint8_t {
    key,        ///< a record, so the grants on prefixes apply
    new_lease,  ///< only a slot
    lease,      ///< a lease, as lease_key() spells it
  };

  std::string_view name;  // in batches, metrics and messages; empty: there is no such operation
  bool writes = true;     // a write is not retried after an unknown outcome, unless it is idempotent
  bool takes_value = false;
  bool takes_amount = false;
  bool takes_ttl = false;
  bool needs_record = false;  // and so cannot have the condition that there is none
  bool answers_value = false;
  bool needs_ttl = false;  // the TTL is required, and cannot be "keep"
  /// The route is `http_method /v1/kv/{key}http_suffix`. An empty method: only in batches.
  std::string_view http_method = "POST";
  std::string_view http_suffix{};
  Subject subject = Subject::key;
  bool takes_lease = false;  // in place of a TTL
};

namespace detail {
constexpr OperationKind describe(OpCode code) {
  using Subject = OperationKind::Subject;
  switch (code) {  // without a default: the compiler names what is missing
    case OpCode::get:
      return {.name = "get", .writes = false, .answers_value = true, .http_method = "GET"};
    case OpCode::put:
      return {.name = "put", .takes_value = true, .takes_ttl = true, .http_method = "PUT", .takes_lease = true};
    case OpCode::remove:
      return {.name = "delete", .needs_record = true, .http_method = "DELETE"};
    case OpCode::increment:
      return {.name = "increment",
              .takes_amount = true,
              .takes_ttl = true,
              .answers_value = true,
              .http_suffix = "/incr"};
    case OpCode::touch:
      return {.name = "touch",
              .takes_ttl = true,
              .needs_record = true,
              .needs_ttl = true,
              .http_suffix = "/touch",
              .takes_lease = true};
    case OpCode::check:
      return {.name = "check", .writes = false, .http_method = ""};
    case OpCode::lease_grant:
      return {.name = "lease_grant",
              .takes_ttl = true,
              .answers_value = true,
              .http_method = "",
              .subject = Subject::new_lease};
    case OpCode::lease_renew:
      return {.name = "lease_renew", .http_method = "", .subject = Subject::lease};
    case OpCode::lease_revoke:
      return {.name = "lease_revoke", .http_method = "", .subject = Subject::lease};
    case OpCode::lease_check:
      return {.name = "lease_check", .writes = false, .http_method = "", .subject = Subject::lease};
  }
  return {};
}

/// Codes are numbered from 1, without gaps.
inline constexpr std::size_t kLastOpCode = [] {
  std::size_t last = 0;
  while (!describe(static_cast<OpCode>(last + 1)).name.empty()) ++last;
  return last;
}();

/// By code. The first row stands for every unknown code.
inline constexpr auto kOperationKinds = [] {
  std::array<OperationKind, kLastOpCode + 1> kinds;
  for (std::size_t code = 0; code < kinds.size(); ++code) kinds[code] = describe(static_cast<OpCode>(code));
  return kinds;
}();
}  // namespace detail

constexpr const OperationKind& kind_of(OpCode code) {
  const auto row = static_cast<std::size_t>(code);
  return detail::kOperationKinds[row < detail::kOperationKinds.size() ? row : 0];
}

constexpr bool is_on_lease(OpCode code) { return kind_of(code).subject != OperationKind::Subject::key; }

/// How many operations on keys have a code below `end`.
constexpr std::size_t key_operations_below(std::size_t end) {
  std::size_t count = 0;
  for (std::size_t code = 1; code < end; ++code) count += is_on_lease(static_cast<OpCode>(code)) ? 0U : 1U;
  return count;
}

/// The number of operations on keys.
inline constexpr std::size_t kOperationCount = key_operations_below(detail::kLastOpCode + 1);

/// Each of them, in the order of their numbers.
const std::vector<OpCode>& all_operations();

/// What a key must hold for a write to be done, or for a check to pass.
struct Condition {
  enum class Kind : std::uint8_t {
    none = 0,
    version = 1,  ///< a record of exactly this version; for a prefix, this ETag
    exists = 2,   ///< any record
    missing = 3,  ///< none
    value = 4,    ///< a record with exactly this value
  };
  Kind kind = Kind::none;
  Position version{};
  std::string_view value{};  // a view, like Operation::value
  bool operator==(const Condition&) const = default;
};

/// The range that an increment's sum must be in. Both ends belong to it.
struct Bounds {
  std::int64_t min = INT64_MIN;
  std::int64_t max = INT64_MAX;
  bool operator==(const Bounds&) const = default;
};

/// Which copy may answer a read. `replica`: any copy of the shard, with a prefix of its committed history.
enum class ReadMode : std::uint8_t { linearizable = 0, replica = 1 };

/// When a write's reply may leave: once every in-sync copy has it on disk, or once the primary alone has.
enum class AckMode : std::uint8_t { committed = 0, local = 1 };

/// One operation. Key and value are views into the buffer of the request that carries it.
struct Operation {
  OpCode code = OpCode::get;
  std::string_view key;
  std::string_view value;  // where it takes one
  /// put only: say in the result whether the key was missing before. It costs a look-up, in the store too
  /// for a key that no memtable has.
  bool report_created = false;
  Condition condition{};    // of a write or a check
  std::int64_t amount = 0;  // increment: what is added, to 0 where the key is missing
  Ttl ttl{};                // put and touch; increment: only if it creates the counter
  /// Of a write that is to be done once, however often it is sent: its number at Request::client_id. 0: none.
  std::uint64_t number = 0;
  std::string_view content_type{};  // put: of the value (messages/content_type.hpp); empty: none
  bool tells_type = false;          // get: the result is to have it too
  /// Get and check, in an atomic batch: `key` is a prefix, and may be empty. The result's version is the
  /// prefix's ETag, and a get's value holds its records: see rpc::decode_items().
  bool is_prefix = false;
  SlotId lease_slot{};       // see attach()
  /// Put: it may exceed a quota by a fixed reserve. It completes work that has begun, as Terraform's save does.
  bool uses_quota_reserve = false;
  /// Get: a larger value is not read, and the result has only its size. On the wire it requires
  /// Topology::resilience. A node drops it otherwise, so the value may come all the same.
  std::uint32_t max_value_bytes = UINT32_MAX;
  Bounds bounds{};           // increment
  Position lease_version{};  // see attach()
  /// If it uses_lease(): stands for the user whose lease it must be. The port sets it.
  std::uint64_t lease_user = 0;

  /// Put and touch: the key is to live as long as this lease. It replaces `ttl`.
  void attach(const LeaseId& id) {
    ttl = {Ttl::Kind::lease, id.ttl_ms};
    lease_slot = id.slot;
    lease_version = id.version;
  }
  bool attaches() const { return ttl.kind == Ttl::Kind::lease; }
  /// Requires attaches().
  LeaseId lease() const { return {lease_slot, lease_version, ttl.ms}; }
  /// It attaches a key to a lease, or is an operation on one.
  bool uses_lease() const { return attaches() || is_on_lease(code); }
  std::uint64_t lease_owner() const { return lease_user; }
  void set_lease_owner(std::uint64_t owner) { lease_user = owner; }
};

/// What it takes in a request beyond kOperationOverhead and its content type.
inline std::size_t payload_bytes(const Operation& operation) {
  constexpr std::size_t kBoundsBytes = 24;
  constexpr std::size_t kLeaseBytes = 64;
  return operation.key.size() + operation.value.size() + operation.condition.value.size() +
         (operation.attaches()           ? kLeaseBytes
          : operation.bounds == Bounds{} ? 0
                                         : kBoundsBytes);
}

/// It uses a lease, a check, a prefix, a condition on the value or the bounds of an increment.
inline bool needs_transactions(const Operation& operation) {
  return operation.code == OpCode::check || operation.is_prefix || operation.uses_lease() ||
         operation.condition.kind == Condition::Kind::value ||
         (operation.code == OpCode::increment &&
          (operation.bounds != Bounds{} || operation.ttl.kind == Ttl::Kind::limited));
}

/// The position that to_string() writes so; leading zeros pass. Nothing for any other text.
std::optional<Position> parse_position(std::string_view text);

inline bool writes(const Operation& operation) { return kind_of(operation.code).writes; }

/// A put or delete that needs to know at most whether its key exists.
inline bool ignores_old_record(const Operation& operation) {
  return (operation.code == OpCode::put || operation.code == OpCode::remove) &&
         operation.condition.kind == Condition::Kind::none && operation.ttl.kind != Ttl::Kind::keep;
}

/// It replaces the key's record without a look at it.
inline bool is_blind_put(const Operation& operation) {
  return operation.code == OpCode::put && !operation.report_created && ignores_old_record(operation);
}

/// Where a key that is not ours lives.
struct Moved {
  ShardId shard;
  std::string shard_name;
  std::string node_name;      // its primary
  std::string rpc_endpoint;   // "host:port"
  std::string http_endpoint;  // "host:port"
  std::uint64_t topology_version = 0;
  bool operator==(const Moved&) const = default;
};

struct OperationResult {
  Errc code = Errc::ok;
  bool created = false;  // put that asked for it: the key was missing before
  /// ok get: the size of a value that exceeds Operation::max_value_bytes and was left out; otherwise 0.
  std::uint32_t omitted_bytes = 0;
  /// ok: of the record read or written. Errc::condition_failed: of the record that is there; zero: none is.
  Position version;
  std::string value;                   // ok get: the value; ok increment: the new number, in decimal
  std::uint64_t ttl_ms = 0;            // ok get: what is left of its time to live; 0: for ever
  std::string message;                 // of an error, for people
  std::shared_ptr<const Moved> moved;  // Errc::moved only
  std::shared_ptr<const std::string> content_type{};  // ok get that asked for it: of a value that has one
  std::shared_ptr<const std::string> lease_id{};      // likewise: of a key that has a lease, as text

  /// `lease_id`, or empty.
  std::string_view lease() const { return lease_id ? std::string_view(*lease_id) : std::string_view(); }

  static OperationResult failed(Errc errc, std::string text) {
    OperationResult result;
    result.code = errc;
    result.message = std::move(text);
    return result;
  }
};

/// What the others of an atomic batch are told when one is not done.
OperationResult aborted();

/// What a get is told whose value does not fit into the reply beside the others': ask for it again, alone.
OperationResult too_large_for_one_reply();

/// A duration with a unit (duration_text.hpp), "forever" or "keep". Errors: bad_request for any other
/// text, and for what is out of range.
Result<Ttl> parse_ttl(std::string_view text);

/// Checks the limits that every door shares: Errc::bad_request for an empty key or a reserved one
/// (is_reserved()), Errc::too_large for a key over kMaxKeyBytes or a value over `max_value_bytes`. Also
/// bad_request: a remove or touch of what must be missing, a time to live out of range, a check without a
/// condition, bounds that no sum can meet, a prefix on anything but a get or a check of its ETag, a
/// malformed lease.
Result<void> check(const Operation& operation, std::size_t max_value_bytes);

/// The longest number that parse_counter() takes.
inline constexpr std::size_t kMaxCounterBytes = 20;
/// The number that increments make of a value, and go on from: a signed 64-bit integer in decimal, as
/// std::to_string writes it. Nothing for any other text.
std::optional<std::int64_t> parse_counter(std::string_view value);

}  // namespace dkv
