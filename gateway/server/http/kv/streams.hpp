// Event streams: connections that have been handed over for good to a watch. They hold no worker: what they
// are told is written by whoever tells it, as far as the client takes it, and the rest by one thread (epoll)
// when it does. Who takes nothing is told no more (see actors/watch/README.md: its output is bounded by
// that), and who has taken nothing for too long is cut; it can go on from its last event's id.
// A stream also ends when its node is cut off, so that any client that reconnects can reach another node.
// On a secure node, a stream ends with an error event as soon as its user loses the right to watch.
// A second thread reads the present records for streams that begin with them, and senders take turns. A
// stream gets its next page when its client has taken the last. It begins once a probe has shown that its
// shards answer, so that it does not hold that thread while one is down.
// A stream whose token names a cluster gets only heartbeats until the node knows its own.
#pragma once

#include <condition_variable>
#include <cstdint>
#include <functional>
#include <memory>
#include <mutex>
#include <thread>
#include <unordered_map>

#include "actors/flow/budget.hpp"
#include "actors/flow/fair_queue.hpp"
#include "gateway/server/http/kv/initial_scan.hpp"
#include "gateway/server/http/kv/watch.hpp"
#include "gateway/server/http/limits/wait_slots.hpp"
#include "gateway/server/http/server/connection.hpp"
#include "gateway/server/http/kv/stream_output.hpp"
#include "topology/identity.hpp"
#include "topology/topology.hpp"

namespace dkv::http {

class Streams {
 public:
  /// Takes what the node's watcher is to be told, from any thread.
  using TellWatcher = std::function<void(WatchCommand)>;
  /// How long a client may take nothing.
  struct Timeouts {
    Clock::duration resumable;
    Clock::duration initial;  ///< until it has received all initial records and a resume token
  };

  /// `unread` limits the output that clients have not taken yet.
  /// Throws std::system_error when the system has no descriptors left.
  Streams(Shared& shared, BudgetPtr unread, Timeouts timeouts, TellWatcher tell_watcher,
          InitialScan::Scan scan, std::function<ClusterIdentity()> identity);
  /// Waits for a scan that is under way.
  ~Streams();

  /// Throws std::system_error when the system has no threads left.
  void start();
  /// Any thread. A connection that has sent the head of a stream, and knows what it watches. After stop() it
  /// is closed instead.
  void add(ConnectionPtr connection);
  /// The watcher's thread: never waits.
  void tell(const WatchNews& news);
  /// Any thread. Sends every stream the cluster's nodes, if a command has changed them. It never waits for
  /// the streams, because its caller renews leases.
  void announce(const Topology& topology);
  /// Ends the thread and closes all. Idempotent.
  void stop();

 private:
  enum class Phase : std::uint8_t {
    identifying,  // the node cannot tell yet whether the token is its cluster's
    opening,      // the watch has not begun in every shard
    probing,      // the present records wait for their shards
    scanning,     // the present records are read
    catching_up,  // with what has changed meanwhile
    opened,
  };
  struct Stream {
    ConnectionPtr connection;
    WatchSlot slot;
    std::uint64_t arrival = 0;  // its first number
    bool keys_only = false;
    Phase phase = Phase::opening;
    std::unique_ptr<InitialScan> scan;  // null while a page is being read
    ShardPositions at;  // what has been told, up to here
    std::uint64_t sent_bytes = 0;
    std::uint64_t initial_bytes = 0;  // up to the end of `synced`; UINT64_MAX before that
    StreamOutput output;
    Reservation unread;         // for the output that is not shared, while it waits
    std::uint64_t untaken = 0;  // as the watcher counts
    Clock::time_point moved;    // when output began to wait, or some was taken, last
    bool waits = false;         // for the client to take output
    bool is_scan_due = false;   // it is in due_scans_
    bool scan_fails = false;    // its last page could not be read
    bool had_keepers = false;   // a heartbeat has shown that the node was not isolated

    bool is_starting() const { return phase == Phase::identifying || phase == Phase::opening; }
  };
  using Map = std::unordered_map<std::uint64_t, Stream>;
  using Text = std::shared_ptr<EventText>;

  void run();
  void interrupt() const;
  void end_revoked();
  void send_announcement();
  void run_scans();
  OpenWatch first_watch(Stream& stream, const ClusterIdentity& own);
  void identify(Map::iterator stream, const WatchNews& news);
  OpenWatch begin_scan(Stream& stream);
  void probe_again(std::uint64_t failed, bool includes_others);
  void take_page(std::uint64_t number, std::unique_ptr<InitialScan> scan, const std::string& events);
  Map::iterator replace_watch(Map::iterator stream, OpenWatch watch);
  void restart(Map::iterator stream);
  void send_heartbeat(Map::iterator stream, std::string_view unreachable);
  void send(Map::iterator stream);
  bool has_too_much_unread() const;
  void shed_unread();
  void end_forbidden();
  void end_if_forbidden(Map::iterator stream);
  void append(Stream& stream, std::string_view lines);
  void append_events(Stream& stream, const WatchNews& news);
  const Text& data_of(const WatchNews& news, const WatchedEvent& event, bool keys_only);
  bool flush(std::uint64_t number, Stream& stream);
  void arm(std::uint64_t number, const Stream& stream) const;
  void want_output(std::uint64_t number, Stream& stream, bool wanted);
  bool is_stuck(const Stream& stream) const;
  void end_with(Map::iterator stream, const Error& error);
  void end(Map::iterator stream);

  Shared& shared_;
  const BudgetPtr unread_;
  const Timeouts timeouts_;
  const TellWatcher tell_watcher_;
  const InitialScan::Scan scan_;
  const std::function<ClusterIdentity()> identity_;
  int epoll_ = -1;
  int interrupter_ = -1;  // an eventfd

  std::mutex announcement_mutex_;  // guards these two
  std::uint64_t announced_layout_ = 0;
  std::string announcement_;  // not sent yet

  std::mutex mutex_;
  bool stopped_ = false;
  std::uint64_t last_number_ = 0;
  std::uint64_t checked_generation_ = 0;  // of the AccessControl
  Map streams_;
  std::string mark_;  // the end of every resume token; empty until the node knows its cluster
  std::uint64_t spared_bytes_ = 0;  // replaces the limit on unread output for a while: see shed_unread()
  Clock::time_point spared_until_;
  // Lines of events that many may be told of: those of one answer of a primary.
  std::weak_ptr<const std::string> formatted_for_;
  std::unordered_map<std::uint64_t, Text> formatted_;  // by seq, and whether keys only
  FairQueue<std::uint64_t> due_scans_;                 // streams' numbers; some may be gone
  std::condition_variable scan_is_due_;
  std::thread thread_;
  std::thread scanner_;
};

}  // namespace dkv::http
