// Carries batches of operations to the right nodes and their results back: routing, retries, deadlines.
// Client is its face. What may be sent again is the protocol's rule (messages/retry.hpp); this is when:
//
// - What was refused, with growing pauses, until its batch's deadline; MOVED at once.
// - A frame that may be sent again (of reads alone, or of writes that have names), when it is not answered
//   within the try time. Another one is sent once; only if it never left this process may it go elsewhere.
// - What was sent on a connection that is lost will not be answered: as soon as that is noticed it is sent
//   again, or ends as unknown_outcome.
// - While an operation waits for its answer for long, or is refused, the topology is asked for, of all nodes
//   in turn: a newer one names the new primary, to which all goes that may be sent again.
//
// Terms: a *batch* is what submit() was given; a *flight* is one frame on its way. What is submitted for one
// shard gathers into a common frame until somebody waits (or the frame is long enough), since a frame costs
// both sides more than an operation does. And while one is on its way, the next gathers on until that is
// answered, for a millisecond at most (Nagle's idea, RFC 896): callers who ask one thing at a time would
// otherwise stay parted into many small frames for ever once they are. Reads and writes gather apart, and
// what is submitted leaves in its order: a frame of the other kind, to the same shard, is closed first.
//
// One thread only. Limits: Options::max_in_flight flights.
#pragma once

#include <deque>
#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "gateway/client/batch_table.hpp"
#include "gateway/client/options.hpp"
#include "gateway/client/releaser.hpp"
#include "gateway/client/topology_source.hpp"
#include "messages/content_type.hpp"
#include "messages/rpc.hpp"

namespace dkv::client {

class Dispatcher {
 public:
  explicit Dispatcher(ClientOptions options);

  /// Starts a batch; keys and values are copied. It leaves with the next flush() or turn(), or earlier.
  /// Waits while too many flights are on their way.
  Ticket submit(std::span<const Operation> operations, CallOptions how, bool atomic = false);
  /// Starts a batch and waits for its results. Encodes directly from the caller's keys and values.
  std::vector<OperationResult> execute(std::span<const Operation> operations, CallOptions how, bool atomic);
  /// Sends what has gathered.
  void flush();
  /// Does what is due, then waits for something to happen, at most until `until`.
  void turn(Time until);
  bool has_pending() const { return !batches_.empty(); }
  /// Waits until the batch is finished. Returns nothing for an unknown ticket.
  std::optional<Completion> wait(Ticket ticket);
  /// The next one into `completion`, whose memory another batch will use. False when there is none.
  bool take_any(Completion& completion);

  /// The newest topology known, nullptr before the first.
  TopologyPtr topology() const { return topology_.routes() ? topology_.routes()->topology() : nullptr; }
  /// The same, fetched if there is none yet. Errors: unavailable, unauthenticated.
  Result<TopologyPtr> await_topology(Time deadline);
  /// Has it fetched (again) from any node.
  void want_topology() { topology_.want(); }
  /// Goes by this topology from now on, if it is newer than what is known. Returns its sender's membership.
  Membership on_topology(const rpc::TopologyReply& reply, std::optional<Peer> sender = std::nullopt);
  bool has_credentials() const { return transport_.has_credentials(); }

  /// Asks nodes, all at once, each at most until `deadline`, what is no matter of any key's: not
  /// for operations. Only a refused login is retried, and not for scans. Errors: what the node answers;
  /// unauthenticated; unavailable where it was not asked or did not answer; unknown_outcome for a control
  /// request that was sent and not answered.
  struct Question {
    std::string endpoint;
    rpc::Request request;
  };
  std::vector<Result<rpc::Reply>> ask_each(std::vector<Question> questions, Time deadline);

 private:
  /// One shard's share of a batch, when somebody said where to send it.
  struct Target {
    Peer peer;
    ShardId shard;
    auto operator<=>(const Target&) const = default;
  };
  /// Operations of a batch: so many of its `order`, which are this share's alone.
  struct Share {
    Ticket ticket;
    std::uint32_t first = 0;
    std::uint32_t count = 0;
    std::optional<Target> target;
  };
  /// A frame that is still open for more.
  struct Gathering {
    Target target;
    bool writes = false;
    ReadMode read = ReadMode::linearizable;
    AckMode ack = AckMode::committed;
    std::vector<Share> shares;
    std::size_t operations = 0;
    std::size_t bytes = 0;
    Time since;  // its first operation
    bool atomic = false;
    OnceId once{};  // of an atomic batch its name; else of all its operations the client id
  };
  enum class Kind : std::uint8_t { operations, topology, direct, scan, release };
  struct Flight {
    Kind kind = Kind::operations;
    Peer peer;
    Time expires;  // end of its try
    bool writes = false;
    bool once = false;  // and may be sent again
    std::vector<Share> shares;
    std::vector<OpCode> codes;  // of their operations
    std::size_t answer = 0;     // of ask_each(): its place in answers_
    TypedPlaces typed{};        // of their operations too

    bool is_question() const { return kind == Kind::direct || kind == Kind::scan; }
  };
  using Flights = std::map<std::uint64_t, Flight>;

  enum class Storage : std::uint8_t { copied, borrowed };
  Ticket start(std::span<const Operation> operations, CallOptions how, bool atomic, Storage storage);
  Batch& new_batch(std::size_t operations);
  void name(Batch& batch, OnceId once);
  bool is_automatic(OnceId once) const { return once && once.client_id == next_once_.client_id; }

  // Sending: sending.cpp.
  void dispatch(const Share& share);
  void dispatch(Batch& batch, const Share& share);
  void part(Batch& batch, const Share& share);
  Target target_of(const Batch& batch, std::uint32_t place);
  void send_atomic(const Batch& batch, const Share& share, bool has_writes);
  void gather(const Batch& batch, const Share& share);
  Gathering& gathering_for(const Target& target, bool writes, const Batch& batch);
  void send(Gathering& gathering);
  void send_release(const Target& target);
  void send_due(Time now);
  Time gathering_due() const;
  bool is_flying(const Gathering& gathering) const;
  std::shared_ptr<const Session> session_of(const Gathering& gathering);
  bool fly(Peer peer, const rpc::Request& request);

  // Asking.
  void ask_for_topology(Time now);
  void pose(Question& question, std::size_t place, Time deadline);
  void await_answers(const std::vector<Question>& questions, Time deadline);
  void give_up_question(Flights::iterator flight, rpc::Type type);
  void avoid(Peer unreachable);
  Time doubt_at() const;
  void give_up_lost(Time now);
  void give_up_lost(Flights& flights, Time now);

  // Refused logins: logins.cpp.
  Errc refusal_code() const;
  Error obstacle(Peer peer) const;
  void on_refused_handshake(Peer peer);
  void on_refused_login(const Flight& flight);
  bool is_locked_out() const;
  Error topology_problem() const;
  void fail_unrouted(Time now);

  // Receiving.
  bool something_expires(Time now) const;
  void take_what_came(Time now);
  void on_message(Peer peer, std::string_view bytes);
  void on_identity(Peer peer, std::string_view bytes);
  void on_reply(const Flight& flight, rpc::Reply reply);
  void on_results(const Flight& flight, std::span<OperationResult> results);
  void on_share(Peer teller, const Share& share, std::span<OperationResult> results, bool overflow);
  void on_refusal(const Flight& flight, const Error& error);
  void reroute();
  bool is_well_placed(const Flight& flight);
  std::optional<Target> follow(const Moved& moved, Peer teller);

  // Time.
  void expire_flights(Time now);
  void expire_batches(Time now);
  void retry_due(Time now);
  Time next_wake(Time until) const;

  // Ends of operations and batches.
  void finish(Batch& batch, std::uint32_t place, OperationResult&& result);
  void fail_unfinished(Ticket ticket, Batch& batch);
  void abandon(Flights& flights, Ticket ticket, Batch& batch);
  void finish_unanswered(Batch& batch, const Share& share, const Error& why, bool unsent);
  void retry_all(const Flight& flight, const std::string& problem, bool at_once);
  void retry_unanswered(const Flight& flight, bool unsent);
  void complete_if_done(Batch& batch);
  void retry_later(Batch& batch, const Share& share, bool at_once);
  static std::span<const std::uint32_t> places_of(const Batch& batch, const Share& share);
  static Share share_of(Ticket ticket, Batch& batch, std::span<const std::uint32_t> places);
  std::chrono::milliseconds pause(std::uint32_t setbacks);

  ClientOptions options_;
  std::chrono::milliseconds try_time_;
  std::chrono::milliseconds patience_;  // with an answer, before the topology is asked for
  std::uint64_t random_;
  Transport transport_;
  TopologySource topology_;
  std::string last_problem_;

  // Request ids grow, and each kind of flight has one time-out: the first of each map expires first.
  BatchTable batches_;
  std::vector<std::vector<OperationResult>> spare_results_;  // empty ones with memory, for the next batches
  std::vector<Gathering> gathering_;
  std::vector<std::pair<Target, std::uint32_t>> targets_;  // part()'s own
  Flights flights_;
  Flights overdue_;  // past their try: writes that may only wait for the batch's deadline; ask_each()'s
  std::multimap<Time, Share> retries_;
  std::vector<Share> unrouted_;  // waiting for the first topology
  std::deque<Completion> completed_;
  std::vector<std::optional<Result<rpc::Reply>>> answers_;  // of ask_each()

  std::uint64_t last_request_ = 0;
  OnceId next_once_;        // of exactly_once
  Releaser releaser_;
  std::uint64_t rotation_;  // takes turns among replicas
};

}  // namespace dkv::client
