// The client protocol: one msgpack value per ZeroMQ message, on the `rpc` ROUTER of every node.
// The format is specified in messages/README.md; messages/vectors.json holds test vectors.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "messages/limits.hpp"
#include "messages/operation.hpp"
#include "messages/quota.hpp"
#include "messages/session.hpp"
#include "messages/status.hpp"
#include "messages/user.hpp"

namespace dkv {
class ReadCharge;
struct RequestTrace;
}  // namespace dkv

namespace dkv::rpc {

inline constexpr std::uint64_t kVersion = 1;

enum class Type : std::uint8_t {
  error = 0,
  operations = 1,
  topology = 2,
  status = 3,
  control = 4,
  scan = 5,
  maintenance = 6,
  release = 7,
  slow = 8,
  top = 9,
};
inline constexpr Type kLastType = Type::top;

/// The clients inside a node count their request ids up from here. The node has already sampled the
/// operations that they forward, so the receiver does not.
inline constexpr std::uint64_t kFirstNodeRequestId = std::uint64_t{0x6e6f} << 48;
constexpr bool is_node_request_id(std::uint64_t id) { return id >> 48 == kFirstNodeRequestId >> 48; }

/// Keys that share everything up to the first delimiter, looked for from a byte on, are a group.
struct Grouping {
  std::uint64_t from = 0;
  std::string delimiter{};  // empty: there are no groups

  /// What the key shares with its group; empty where it belongs to none.
  std::string_view of(std::string_view key) const {
    if (delimiter.empty()) return {};
    const std::size_t at = key.find(delimiter, from);
    return at == std::string_view::npos ? std::string_view() : key.substr(0, at + delimiter.size());
  }
  bool operator==(const Grouping&) const = default;
};

/// A page of a shard's records, in the order of their keys or down from the last.
struct Scan {
  ShardId shard;
  std::string
      from;        // up: the first key that may be in it. Down: all are before this one; empty: from the end
  std::string to;  // up: all are before this one; empty: to the end. Down: the last that may be in it
  bool down = false;
  bool keys_only = false;
  std::uint64_t limit = kMaxScanItems;  // of records, and of groups
  Grouping grouping{};                  // a group is one item, and its other keys are passed over
  /// The client verifies that its pages cover every slot once. The rpc port refuses other scans.
  bool checks_coverage = false;
  bool with_types = false;  // items carry their content types; requires checks_coverage
  /// Each item's value is the size of the record's value, in decimal. Requires keys_only and checks_coverage.
  bool with_sizes = false;
  // These two require checks_coverage.
  /// The page's keys come as one item: see packed_keys.hpp. Requires keys_only, and neither sizes, types nor
  /// groups.
  bool packs_keys = false;
  /// The page ends before a record over kScanPageBytes, unless it begins exactly there. So of the shards that
  /// are asked for one range, only one sends such a record.
  bool defers_large = false;
  bool operator==(const Scan&) const = default;
};

/// What an operator wants. The first three concern one shard's primary; the others, the cluster's layout and
/// which shard has which slots, and are asked of any node. The numbers 25, 26 and 30 are retired.
enum class ControlAction : std::uint8_t {
  hand_over = 1,  ///< asked of the primary's node: to hand over to an in-sync replica
  promote = 2,    ///< asked of a copy's node: to make that copy primary, in sync or not
  /// The same. Where that node reaches no majority of the keepers, the register begins anew first, without
  /// the nodes that do not answer: `unavailable` until it has.
  promote_without_missing = 3,
  add_node = 4,      ///< `node` is to belong to the cluster, at these `addresses`
  move_node = 5,     ///< `node` is to be reached at these `addresses`, from its next start on
  remove_node = 6,   ///< `node`, which has no copy and no keeper's seat
  add_copy = 7,      ///< `node` is to have a copy of `shard`, as a replica
  remove_copy = 8,   ///< `node`, a replica of `shard`, is to give up its copy
  give_keepers = 9,  ///< the nodes in `names` are to be the keepers
  add_shard = 10,    ///< there is to be a `shard`, with copies on the nodes in `names`, the first its primary
  remove_shard = 11,  ///< `shard`, once others have all its slots
  weigh_shard = 12,   ///< `shard` is to have its share of the slots by another weight
  rebalance = 13,     ///< slots are to be where the weights of shards say
  await_moves = 14,   ///< nothing but to wait until slots are where they are to be
  limit_moves = 15,   ///< they are to move no faster than that; or not at all for now
  stop_moves = 16,    ///< those that are on their way are to stay where they are
  add_user = 17,      ///< `user`, with all its fields
  grant = 18,         ///< gives `user` its grants, and at least its role
  revoke = 19,        ///< removes the role of `user`, and all grants that start with its grants' prefixes
  rotate_token = 20,  ///< replaces the token hash and public key of `user`
  remove_user = 21,
  raise_epochs = 22,         ///< raises the topology version to at least `amount`, and starts new epochs
  set_zone = 23,             ///< `node` is in the zone that `names` holds, or in none if that is empty
  set_min_in_sync = 24,      ///< a write needs `amount` in-sync copies, the primary's included; 0: the default
  rebuild_keepers = 27,      ///< rebuilds the register, although most keepers have lost their folders
  set_quota = 28,            ///< adds `quota`, or replaces the one on its prefix
  remove_quota = 29,         ///< removes the quota on the prefix of `quota`, if there is one
  set_healing = 31,          ///< healing starts after `amount` ms, or never if that is 0; ends a pause
  pause_healing = 32,        ///< for `amount` ms from now; 0 ends the pause
  drain_node = 33,           ///< `node` gives up its primaries, and gets no new ones and no new copies
  undrain_node = 34,
  rebalance_copies = 35,  ///< moves copies until the nodes have equal shares
  set_homes = 36,         ///< the current primary of `shard`, or of every shard, becomes its home
  compression_on = 37,    ///< sets Topology::compression
  compression_off = 38,
};
inline constexpr ControlAction kLastControlAction = ControlAction::compression_off;

inline constexpr std::size_t kNodeAddresses = 5;
/// More than the copies of a shard.
inline constexpr std::size_t kMaxControlNames = 17;
/// "[", an IPv6 address or a hostname of at most 253, "]:65535"
inline constexpr std::size_t kMaxAddressBytes = 261;

struct Control {
  ControlAction action = ControlAction::hand_over;
  std::string shard;                 // by name
  std::string node;                  // by name: who is to lead. Empty, of a hand-over: any
  std::vector<std::string> names{};  // addresses (http, rpc, events, peer, watch), or nodes
  /// remove_copy: so many copies must be in sync without it, the primary's included. remove_node: 1 where
  /// fewer than before will do. add_shard, weigh_shard: the weight. limit_moves: KiB a second for each shard
  /// that takes any.
  std::uint64_t amount = 0;
  bool only_tells = false;  // nothing is changed: the answer says what would be first
  User user{};              // the argument of the actions from add_user on
  Quota quota{};            // the argument of set_quota and remove_quota
  bool operator==(const Control&) const = default;
};

constexpr bool concerns_layout(ControlAction action) { return action >= ControlAction::add_node; }
constexpr bool concerns_users(ControlAction action) {
  return action >= ControlAction::add_user && action <= ControlAction::remove_user;
}
constexpr bool concerns_quotas(ControlAction action) {
  return action == ControlAction::set_quota || action == ControlAction::remove_quota;
}
constexpr bool concerns_healing(ControlAction action) {
  return action >= ControlAction::set_healing && action <= ControlAction::set_homes;
}
constexpr bool concerns_compression(ControlAction action) {
  return action == ControlAction::compression_on || action == ControlAction::compression_off;
}
constexpr bool concerns_slots(ControlAction action) {
  return action >= ControlAction::add_shard && action <= ControlAction::stop_moves;
}

enum class Service : std::uint8_t { backup = 1, verify = 2, compact = 3, leases = 4, cut = 5, epochs = 6 };
inline constexpr Service kLastService = Service::epochs;

/// An admin's request to one copy of a shard. It goes to the primary, or with ReadMode::replica to the copy on
/// the node that is asked. Any node takes Service::cut, which concerns all shards.
struct Maintenance {
  ShardId shard;
  Service service = Service::backup;
  std::string query;  // in the service's own encoding
  bool operator==(const Maintenance&) const = default;
};

/// Releases the outcomes of Request::client_id from Request::number up to, but not including, `end`.
struct ReleaseRange {
  ShardId shard;
  std::uint64_t end = 0;
  bool operator==(const ReleaseRange&) const = default;
};

inline constexpr std::uint64_t kMaxWaitMs = 3'600'000;
inline constexpr std::uint64_t kMaxParkMs = 2'000;

/// Delays a request's only operation: a get while the key's version is `known`, or an idempotent put with the
/// condition `missing` while the key exists or older puts wait for it.
struct Wait {
  std::uint64_t wait_ms = 0;           // in all; then the operation gets its usual result
  std::uint64_t waited_ms = 0;         // since it was first sent; the oldest put goes first
  std::uint64_t park_ms = kMaxParkMs;  // at the latest then, the primary answers Errc::repeat
  bool withdraws = false;              // the put leaves the queue, and gets its outcome or Errc::repeat
  Position known{};                    // zero: the key is missing
  std::uint64_t remaining_ms() const { return wait_ms > waited_ms ? wait_ms - waited_ms : 0; }
  bool operator==(const Wait&) const = default;
};

/// A request. `operations` hold views into the bytes it was decoded from; whoever hands the request on
/// to another thread sets `owner` to what keeps them alive.
struct Request {
  Type type = Type::operations;
  std::uint64_t request_id = 0;  // the client's own; comes back in the reply
  /// Of writes that are to be done once, however often they are sent (messages/once.hpp): who sends them.
  /// Their numbers are the operations'; an atomic batch has one for all. 0: not used.
  std::uint64_t client_id = 0;
  std::uint64_t number = 0;  // of an atomic batch
  ReadMode read = ReadMode::linearizable;
  AckMode ack = AckMode::committed;
  /// All of the operations are done, as one step, or none.
  bool atomic = false;
  /// Of an atomic batch: it may be answered at its commit point, and the versions of its writes may be zero.
  /// Ignored with a session.
  bool answers_early = false;
  /// Of the topology: with what concerns operators and nodes alone, such as where slots are to be.
  /// Of the status: with its `security`.
  /// Of `slow`: with the recorded requests. Of `top`: with samples, which it starts.
  bool whole = false;
  /// Of the status: with its `usage`. Requires `whole`.
  bool with_usage = false;
  /// Of the status: with its `disk`. Requires `whole`.
  bool with_disk = false;
  /// Of the status: with the `trust` of its `security`. Requires `with_disk`.
  bool with_trust = false;
  /// Of the topology: the caller reads format 5, with zones and min_in_sync. Requires `whole`.
  bool reads_extended_format = false;
  /// Of the topology: with the cluster's founders. Requires `whole`.
  bool with_founders = false;
  /// Of the topology: the caller reads format 6. Requires `reads_extended_format`.
  bool reads_transactions_format = false;
  /// Of the topology: the caller reads format 7. Requires `reads_transactions_format`.
  bool reads_resilience_format = false;
  /// Of the topology: the caller reads format 8. Requires `reads_resilience_format`.
  /// Of the status: with the fields that 0.4.0 has added. Requires `with_problems`.
  bool reads_format_8 = false;
  /// Of the topology: the caller reads format 9. Requires `reads_format_8`.
  bool reads_format_9 = false;
  /// Of the status: nothing but the quotas that the caller may see. Any user may ask. Requires `reads_format_8`.
  bool only_quotas = false;
  /// Of the status: with its `conditions`. Requires `reads_format_8`.
  bool with_conditions = false;
  /// Of the status: with its `problems`. Requires `with_disk`.
  bool with_problems = false;
  /// Of `slow`: the report is kProbeBytes of filler, which tests the network.
  bool is_probe = false;
  /// Of the status: its problems have their `explanation`. Requires `with_conditions`. 0.9.0 refuses it.
  bool with_explanations = false;
  std::vector<Operation> operations;
  // Of these types; not in place, since they would only lengthen all others.
  std::shared_ptr<const Control> control;
  std::shared_ptr<const Scan> scan;
  std::shared_ptr<const Maintenance> maintenance;
  std::shared_ptr<const ReleaseRange> release;
  std::shared_ptr<const Wait> wait;  // optional, of operations
  /// What must be shown at least, by a replica; set, the reply says what it has shown. Of operations and
  /// scans.
  std::shared_ptr<const Session> session;
  std::shared_ptr<const void> owner;
  /// Not on the wire: the port that authenticated the sender sets it, and the router authorizes it.
  Caller caller{};
  /// Not on the wire, and optional: limits the memory of the values that the shard reads (read_charge.hpp).
  std::shared_ptr<ReadCharge> read_charge{};
};

/// As Request::number of a topology request: the reply is to name the node's site.
inline constexpr std::uint64_t kAsksForSite = 1;

/// Asks for the topology and the site.
inline Request topology_request(std::uint64_t request_id = 0) {
  Request request;
  request.type = Type::topology;
  request.request_id = request_id;
  request.number = kAsksForSite;
  return request;
}

/// Asks for the whole topology. A node refuses that to a caller that does not read every format.
inline Request whole_topology_request() {
  Request request = topology_request();
  request.whole = request.reads_extended_format = request.reads_transactions_format = true;
  request.reads_resilience_format = request.reads_format_8 = request.reads_format_9 = true;
  return request;
}

struct TopologyReply {
  std::uint64_t version = 0;
  std::string encoded;  // decode with topology/codec.hpp
  std::optional<std::vector<std::uint64_t>> founders{};  // on request; see topology/identity.hpp
  std::uint64_t site = 0;                                // likewise; requires `founders`, unless it is 0
  bool operator==(const TopologyReply&) const = default;
};

/// It was done.
struct ControlReply {
  std::string text;  // for people
  bool operator==(const ControlReply&) const = default;
};

struct MaintenanceReply {
  std::string answer;  // in the service's own encoding
  bool operator==(const MaintenanceReply&) const = default;
};

struct ReleaseReply {
  bool operator==(const ReleaseReply&) const = default;
};

/// Each includes the one before it, except `probe`.
enum class SlowDetail : std::uint8_t { copies, requests, keys, probe };

/// Fills a packet even on a network with jumbo frames.
inline constexpr std::size_t kProbeBytes = 9000;

struct SlowReply {
  std::string report;  // decode with messages/admin/slow.hpp
  /// Not on the wire: the router says what the caller gets, and the port fills in the report.
  SlowDetail detail = SlowDetail::copies;
  bool operator==(const SlowReply&) const = default;
};

/// Each includes the one before it.
enum class TopDetail : std::uint8_t { resources, samples, keys };

struct TopReply {
  std::string report;  // decode with messages/admin/top.hpp
  /// Not on the wire: the router says what the caller gets, and the port fills in the report.
  TopDetail detail = TopDetail::resources;
  bool operator==(const TopReply&) const = default;
};

struct ScanItem {
  std::string key;
  Position version;
  std::string value;         // empty where only keys were asked for
  std::uint64_t ttl_ms = 0;  // what is left of its time to live; 0: for ever
  std::string content_type{};  // only with Scan::with_types; empty: none
  /// `key` is no record's: it is what the keys of a group share.
  bool is_group() const { return version == Position{}; }
  bool operator==(const ScanItem&) const = default;
};

/// The value of a prefix get's result: its records in key order, with their content types.
std::string encode_items(const std::vector<ScanItem>& items);
/// Errors: bad_request.
Result<std::vector<ScanItem>> decode_items(std::string_view value);

/// A page may be shorter than was asked for: it has an end in time and in bytes.
struct ScanReply {
  std::shared_ptr<const Moved> moved;  // set: the shard is another node's, and the rest says nothing
  std::vector<ScanItem> items;
  bool ended = true;  // there is no more in the range
  std::string next;   // else what the next page is to be asked `from`
};

/// An Error: the whole request was refused; single operations carry their own errors.
struct Reply {
  std::uint64_t request_id = 0;
  std::variant<Error, std::vector<OperationResult>, TopologyReply, NodeStatus, ControlReply, ScanReply,
               MaintenanceReply, ReleaseReply, SlowReply, TopReply>
      body;
  std::shared_ptr<const Session> session{};  // where it was asked for: what this depends on
  /// Not on the wire, and null unless the request has had to wait (actors/runtime/request_trace.hpp).
  std::shared_ptr<const RequestTrace> trace{};
};

/// Requires request.wait. Errors: bad_request if the request is not one that can wait.
Result<void> check_wait(const Request& request);

std::string encode(const Request& request);
/// Errors: wrong_version, bad_request, too_large. `request_id` receives the id whenever it could be
/// read, so that the refusal reaches the right caller; else 0.
Result<Request> decode_request(std::string_view bytes, std::uint64_t& request_id);

std::string encode(const Reply& reply);
/// Operation results do not say what was asked: pass the codes of the request's operations, in order.
Result<Reply> decode_reply(std::string_view bytes, const std::vector<OpCode>& asked);
/// The request id of an encoded reply, without decoding the rest.
Result<std::uint64_t> peek_request_id(std::string_view reply_bytes);

}  // namespace dkv::rpc
