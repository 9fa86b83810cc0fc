// A node: its data folder, its actors in a ZmqWorld, and its HTTP door, put together from the topology.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>

#include "actors/runtime/actor.hpp"
#include "gateway/server/node/bootstrap/first_topology.hpp"
#include "gateway/server/node/conditions/condition_log.hpp"
#include "gateway/server/node/options.hpp"
#include "gateway/server/node/security.hpp"
#include "messages/result.hpp"
#include "topology/identity.hpp"

namespace dkv {

struct NodeSetup {
  NodeSecurity& security;    // outlives the node
  ConditionLog& conditions;  // likewise, so that a restart within the process logs their ends
  DaemonOptions options;
  FirstTopology first;                                  // has the node `options.node`
  std::function<void(LogLevel, std::string_view)> log;  // from any thread
  std::function<void()> wake{};                         // from any thread: Node::tend() should be called now
  std::function<std::uint64_t()> dropped_log_lines{};   // from any thread
};

class Node {
 public:
  /// Takes the data folder, opens what is in it, binds every socket and serves. Errors: those of
  /// DataFolder::take (`of_data_folder`), of the stores, and in_use or bad_request for an address.
  /// bad_request if an explicit memory budget is too small for the node's shards.
  struct Failure {
    Error error;
    bool of_data_folder = false;
  };
  static std::unique_ptr<Node> start(const NodeSetup& setup, Failure& failure);
  /// Answers what is under way, if that takes not long, and stops: first HTTP, then the actors.
  virtual ~Node() = default;

  enum class State {
    serves,
    failed,    ///< every local copy has, for good: nothing here will serve again
    removed,   ///< the cluster has removed this node
    outdated,  ///< it cannot reach its cluster as it is, and must restart from discovered()
    rekeyed,   ///< its ports have a node key that was dropped, so it must restart
    moved,     ///< it must restart with other addresses, and has logged why
    marked,    ///< it must restart to form the cluster that --init has allowed, and has logged that
  };
  /// To be asked every second or so: this is when the node follows changes of the layout.
  virtual State tend() = 0;
  virtual ReportedTopology discovered() const = 0;
  /// See ZmqWorld::call(). Any thread.
  virtual rpc::Reply call(rpc::Request request, std::chrono::milliseconds timeout) = 0;
  /// Before a planned stop: hands the node's shards over and takes its replicas out of the in-sync sets,
  /// where other nodes stay to take over. Returns within about 3 s.
  virtual void drain() = 0;
  /// For people.
  virtual std::string description() const = 0;
};

}  // namespace dkv
