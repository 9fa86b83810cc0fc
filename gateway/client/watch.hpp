// Watches a cluster's keys over HTTP (GET /v1/watch, gateway/docs/http.md), through any of its nodes: when
// that one ends, falls silent or cannot reach the shards, it resumes at another one. Nothing is lost or
// repeated, or a gap is told. It learns of new nodes and addresses from the cluster, and refuses nodes of
// another cluster.
//
//     dkv::Watch watch({.nodes = {"127.0.0.2:8080", "127.0.0.3:8080"}, .prefix = "user/"});
//     while (auto event = watch.next(1s)) …
//
// For one thread, and without one of its own: what has not been asked for waits at the node, as long as its
// log reaches back.
#pragma once

#include <chrono>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "messages/ids.hpp"
#include "messages/result.hpp"
#include "topology/topology.hpp"

namespace dkv {

struct WatchOptions {
  std::vector<std::string> nodes;  ///< http endpoints, "host:port". One that lives is enough
  std::string prefix;              ///< of the keys
  std::string after;               ///< the place() of an earlier watch, or a scan's; empty: from now on
  bool keys_only = false;          ///< leaves the values out
  /// Of the cluster to watch, as from Client::topology(). Without it, the first node that answers decides.
  TopologyPtr topology{};
  /// As in ClientOptions. With credentials the watch uses HTTPS, and verifies each node's certificate.
  std::optional<std::string> credentials{};
  bool allow_open = false;
  /// More prefixes, at most 64 in all. With any, an empty `prefix` does not count. A key's event comes once.
  std::vector<std::string> prefixes{};
  /// Begins with `reset`, a `put` for each present record, and `synced`, unless `after` resumes such a watch.
  /// The same replaces a `gap`. So applying all events in order keeps a copy of the records.
  bool initial = false;
  /// Also returns `progress`, about once a second, if only other keys have changed. Store place() then too.
  bool progress = false;
};

struct WatchEvent {
  enum class Kind : std::uint8_t {
    open,    ///< from here on nothing is missed: once for each connection
    put,     ///<
    remove,  ///< or expired
    gap,     ///< events were left out: `text` says of which shard and why. Read the keys again
    reset,   ///< only with WatchOptions::initial: empty your copy; the present records follow
    synced,  ///< likewise: your copy is complete. Also once for each connection that resumes
    progress,  ///< only with WatchOptions::progress: place() has advanced
  };
  Kind kind = Kind::open;
  std::string key;
  std::string value;
  Position version;  ///< of the record, or of its removal
  std::string text;  ///< of a gap
  std::string content_type{};  ///< of a put's value; empty: none
  std::uint64_t ttl_ms = 0;    ///< what is left of a put's TTL, or its lease's full TTL; 0: permanent
  bool expired = false;        ///< the key was removed by its TTL or with its lease
  /// The next event belongs to the same group, and has already arrived. A copy of the records shows no half
  /// transaction of a shard after an event without this flag.
  bool more = false;
};

class Watch {
 public:
  explicit Watch(WatchOptions options);
  ~Watch();
  Watch(Watch&&) noexcept;
  Watch& operator=(Watch&&) noexcept;

  /// The next event, in the order of its shard. Errors: unavailable, none came within `timeout` (the message
  /// says so) or no node could be asked: call again; bad_request, a node refuses what is asked for;
  /// unauthenticated or forbidden, nodes have refused the credentials for a second, and none has accepted
  /// them; internal, the next event could not be parsed on two connections. It is not skipped.
  Result<WatchEvent> next(std::chrono::milliseconds timeout);
  /// The resume token after the last event that next() returned, for WatchOptions::after. It also advances
  /// while next() waits. Empty before the first `open`.
  const std::string& place() const;
  /// How long no node of the cluster has served the watch; zero while one does. Use it to decide when to give
  /// up.
  std::chrono::milliseconds disconnected_for() const;

 private:
  class Impl;
  std::unique_ptr<Impl> impl_;
};

}  // namespace dkv
