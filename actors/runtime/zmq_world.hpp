// The real world: carries out the effects of a node's actors with threads and ZeroMQ sockets.
//
// Each request thread has a router, some members, and the connections of some clients. The first one also
// owns the rpc, peer and events sockets. Every other thread name is one more thread, for an actor that waits
// for the disk. README.md in this folder has the map and the rules.
//
// The world follows its cluster: each TopologyChanged that an actor sends to Role::world says whom to connect
// to, and actors come and go with the node's copies.
//
// Limits: publishing and subscribing is for actors of request threads. A world is started and stopped
// once. An exception that leaves an actor ends the process: half-alive actors acknowledge nothing good.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "actors/flow/memory_plan.hpp"
#include "actors/runtime/actor.hpp"
#include "actors/runtime/request_thread.hpp"
#include "actors/runtime/slow_log.hpp"
#include "actors/runtime/traffic_sampler.hpp"
#include "messages/rpc.hpp"
#include "topology/identity.hpp"
#include "topology/topology.hpp"

namespace dkv {

class AccessControl;
class HostedLoop;

struct ZmqWorldOptions {
  NodeId self;
  /// Where to bind, until the end, and whom to connect to at first, by its `nodes`; given to the router as
  /// the first TopologyChanged. Must have a node `self`.
  TopologyPtr topology;
  /// Takes the actors' and the world's own lines, from any thread.
  std::function<void(LogLevel, std::string_view)> log;
  /// How long stop() waits for the replies that are still owed.
  std::chrono::milliseconds stop_grace{500};
  /// Takes what watches are told, on the watcher's thread: it must not wait. What the news points into lives
  /// as long as their owner.
  std::function<void(const WatchNews&)> on_news{};
  /// Where requests are counted. Must have as many threads as `threads`.
  std::shared_ptr<Measures> measures = std::make_shared<Measures>();
  /// Takes each topology that the world is told of, on the main thread: it must not wait.
  std::function<void(const TopologyPtr&)> on_topology{};
  /// Takes the topology with which another node opens a connection, if its layout differs from this node's.
  /// The sender may be a stranger. Called on the main thread: it must not wait.
  std::function<void(const ReportedTopology&)> on_introduction{};
  /// Regularly takes the nodes that should poll this one or answer its polls, and do not. None before the
  /// first change of the layout. Called on the main thread: it must not wait.
  std::function<void(std::vector<NodeId>)> on_silent_nodes{};
  /// A newer topology that this node's keeper has accepted, or null. Its nodes are reachable from the start.
  TopologyPtr accepted{};
  /// Secures the ports with CURVE, according to its mode. Null: they are open.
  std::shared_ptr<AccessControl> access{};
  /// The numeric address to bind, which may be 0.0.0.0 or ::. Empty: the host of this node's `peer`.
  std::string listen{};
  NodeBudgets budgets{};
  /// Received requests or frames, per connection. libzmq cannot limit their bytes.
  std::size_t received_messages = 64;
  /// Of this node's cluster at the start. If it is blank, the keepers of `topology` are used.
  ClusterIdentity identity{};
  /// Takes the identity whenever it may have changed, on the main thread: it must not wait.
  std::function<void(const ClusterIdentity&)> on_identity{};
  std::shared_ptr<SlowLog> slow_log = std::make_shared<SlowLog>();
  std::shared_ptr<TrafficSampler> sampler = std::make_shared<TrafficSampler>();
  /// Optional. Called on any request thread: it must not wait.
  std::function<NodeResources()> resources{};
  /// For NodeStatus::threads. Called on any request thread, so it must not wait.
  std::function<NodeThreads(const NodeStatus&)> thread_load{};
  /// Adds to NodeStatus::conditions. Likewise.
  std::function<void(NodeStatus&)> add_conditions{};
  /// Request threads, up to kMaxRequestThreads. Each needs a router.
  std::size_t threads = 1;
};

/// What was lost or refused since the start. All of it is allowed; much of it wants an explanation.
struct WorldCounters {
  using Counter = std::atomic<std::uint64_t>;  // written by the thread that owns the port, read by any
  Counter requests_refused{0};                 // rpc: malformed, wrong version
  Counter replies_dropped{0};                  // the client vanished, or does not read
  Counter late_replies{0};                     // to call()s that had timed out
  Counter peer_refused{0};                     // peer: malformed, another cluster, unknown sender
  Counter peer_unsent{0};                      // the other node is away, or does not read
  Counter frames_refused{0};                   // events: not one part, or from a stranger
  Counter frames_unsent{0};  // events: not published, since subscribers leave too many bytes unread
  Counter undeliverable{0};  // to an actor that is not here, or a node that is not in the topology
};

class ZmqWorld {
 public:
  explicit ZmqWorld(ZmqWorldOptions options);
  /// stop()
  ~ZmqWorld();

  /// Each `address.node` must be `self`, and no actor be there already. An actor starts, works and dies on
  /// the thread of its name. Before start(), or later from any thread but an actor's: then it returns once
  /// they have started. Does nothing once stop() has begun.
  void spawn(std::vector<PlacedActor> actors);
  void spawn(const std::string& thread, const Address& address, std::unique_ptr<Actor> actor);

  /// After start(), from any thread but an actor's: destroys these actors, ends the threads that have none
  /// left, and returns after that. Waits for a disk write that is under way. Messages to them are lost
  /// from then on, and what they owe to clients is not answered. Request threads stay. The routers and the
  /// watcher must not leave.
  void retire(const std::vector<Address>& actors);

  /// Binds the sockets, starts the threads, and returns once every actor has started and has its first
  /// topology. Errors: in_use (an address that is taken), bad_request (one that cannot be bound).
  Result<void> start();

  /// Runs `loop` on that request thread, in place of any other; null runs none. Returns once that holds. Call it
  /// after start(), from any thread but an actor's. After stop() no loop runs.
  void host(std::size_t thread, HostedLoop* loop);

  /// Tells the members that stop() will follow, so that nobody waits for them when they are gone.
  void announce_stop();

  /// Takes no more requests, waits up to `stop_grace` for the replies that are owed, destroys the actors
  /// on their own threads, and ends the threads. Waits for a disk write that is under way. Idempotent.
  void stop();

  /// The local door, for any thread: gives `request` to this node's router and waits for the reply, whose
  /// request_id is the request's. `request.owner` must own what its operations point into. Without a reply
  /// in time, or when the world stops: unknown_outcome if an operation writes, else unavailable.
  rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout);

  /// The same without waiting. Requires Call::on_reply. A call from a request thread starts and returns
  /// there. Any other call goes to the request thread of its Origin::connection. If the world is not running,
  /// on_reply runs at once. The caller keeps its own deadline: a call may be lost. None comes back after stop().
  void submit(CallPtr call);

  /// For the node's watcher (OpenWatch, CloseWatch, WatchTaken), from any thread, in order for each. Before
  /// start() and once stop() has begun nobody hears it.
  void tell_watcher(Message message);

  /// Whether a request thread has been in one turn for longer than `limit`. Any thread; never waits.
  bool has_hung_thread(Duration limit) const;

  /// A clause for the error of a write that has timed out: it names the links to other nodes that large
  /// messages have just crossed slowly. Usually empty. Any thread.
  std::string explain_slow_links() const;

  const WorldCounters& counters() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace dkv
