// What a Client is made with, and what it hands out.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "messages/once.hpp"
#include "messages/operation.hpp"
#include "messages/result.hpp"
#include "messages/session.hpp"

namespace dkv {

namespace client {
class LocalNode;
}

/// Five seconds. The odd millisecond tells it from five seconds that a caller has set.
inline constexpr std::chrono::milliseconds kDefaultDeadline{5001};

struct ClientOptions {
  /// rpc endpoints, "host:port", of nodes to ask first. One that lives is enough.
  std::vector<std::string> seeds;
  /// Of each call or submitted batch: it ends by then, with whatever is known. If you set it, a wait or a
  /// lock also fails after this time while no node has ever answered this client. If you do not,
  /// `waits_for_transfers` applies.
  std::chrono::milliseconds deadline = kDefaultDeadline;
  /// When a write's answer may leave.
  AckMode ack = AckMode::committed;
  /// Each write has a name of its own, by which it is done once however often it is sent: one that is not
  /// answered is sent again until its deadline, where it would have ended as unknown_outcome. It costs the
  /// node a second, short record, until the client releases it or for ten minutes.
  /// Atomic batches that hold gets have no name.
  bool exactly_once = false;
  /// Frames on their way at once; submit() waits while there are more.
  std::size_t max_in_flight = 4096;
  /// Reaches nodes where they reach each other, not where their topology has clients reach them.
  bool is_among_nodes = false;
  /// For a secure cluster: the path of a credentials file, or of a node's credentials folder. Not set: the
  /// path in DISTRIKV_CREDENTIALS, if any. Empty: no credentials.
  std::optional<std::string> credentials{};
  /// With credentials, also use nodes whose ports are not secured yet. The file can say so too.
  bool allow_open = false;
  /// Only for a node's own clients: connects each of them to that node.
  std::function<std::shared_ptr<client::LocalNode>()> local_node{};
  /// Called once, if a wait or a lock has not reached the cluster by `deadline` and goes on. It must not call
  /// the client. Not set: a line on standard error.
  std::function<void(const Error&)> on_no_cluster{};
  /// The deadline limits only silence: a call goes on while its request or reply is crossing a slow link.
  bool waits_for_transfers = false;
  /// Asks all seeds for the first topology, and takes the newest. Otherwise it takes the first answer, which
  /// may come from a node that is cut off from its peers. A silent seed delays the first call by 20 ms if
  /// most seeds answer, by about 50 ms if half do, and otherwise by about 150 ms.
  bool asks_all_seeds = false;
};

/// Names a batch that submit() started.
struct Ticket {
  std::uint64_t value = 0;
  auto operator<=>(const Ticket&) const = default;
};

/// How one batch is to be carried out.
struct CallOptions {
  CallOptions(ReadMode reads = ReadMode::linearizable) : read(reads) {}
  ReadMode read;
  std::optional<AckMode> ack;  // of its writes; the client's where it is not given
  /// Of what its gets find, together; further ones are too_large. An atomic batch's fit into one reply
  /// anyway.
  std::size_t most_value_bytes = SIZE_MAX;
  /// A name of the caller's for the writes, OnceId::of("order-17") say: whoever sends the same batch by it
  /// again within ten minutes, from another process too, is told the first outcome. Operation i has its
  /// number + i; an atomic batch, which then holds no gets, has one.
  OnceId once{};
  /// What replicas must have come to before they answer; goes up to what this batch's answers have shown.
  std::shared_ptr<Session> session{};
  /// If set, it is told the size of each value that a get finds. If it returns false, the value is dropped
  /// and the get fails as overloaded. It must not call the client.
  std::function<bool(Ticket, std::size_t)> reserve_value{};
  /// ClientOptions::exactly_once, for this batch.
  bool exactly_once = false;
  /// An atomic batch without a session may be answered at its commit point, with zero for its writes'
  /// versions.
  bool answers_early = false;
  /// An atomic batch that is refused as unavailable after this time is not sent again.
  std::chrono::steady_clock::time_point last_retry = std::chrono::steady_clock::time_point::max();
  /// For a batch of one get, or of one put whose key must be missing: it waits this long for the key to
  /// change, or to be free. The deadline starts after that. Waiting puts are idempotent, and succeed in order
  /// of arrival. A wait survives failovers and migrations, and does not count against `max_in_flight`.
  std::optional<std::chrono::milliseconds> wait{};
  /// The part of `wait` that an earlier request has waited. It keeps a put's position in the queue.
  std::chrono::milliseconds waited{};
  /// A get waits while the key has this version. Zero: while it is missing.
  Position known{};
  /// A plain batch with `once` that is sent again in another order gets `reused`. That check costs a commit
  /// on each shard, before the writes there. Set this if your retries keep the order.
  bool fixed_order = false;
};

struct Completion {
  Ticket ticket;
  std::vector<OperationResult> results;  // one per operation of the batch, in its order
};

}  // namespace dkv
