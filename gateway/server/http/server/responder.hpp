// Turns requests into the bytes of answers: on the fast path for keys and batches, as an event stream, or
// through cpp-httplib. Each thread has its own responder.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "gateway/server/http/api.hpp"
#include "gateway/server/http/kv/watch.hpp"
#include "gateway/server/http/server/connection.hpp"

namespace dkv::http {

class Responder {
 public:
  /// What has become of a request. Nothing set: its answer has been appended.
  struct Outcome {
    std::shared_ptr<const WatchAsked> watch{};  // what was appended begins an event stream
    bool needs_reply = false;                   // the exchange holds a key or a batch; then comes finish()
    std::optional<ThreadKind> needed_thread{};  // nothing was done: repeat the request on such a thread
    Need need{};                                // likewise: repeat it with this share in the exchange
    bool upgrades = false;                      // what was appended is a 101
  };

  Responder(Api& api, Shared& shared, ThreadKind thread = ThreadKind::event_loop)
      : api_(api), shared_(shared), thread_(thread) {}
  Responder(const Responder&) = delete;
  Responder& operator=(const Responder&) = delete;

  /// See Peer::admit(). False: the refusal has been appended.
  bool admit(Request& request, Peer& peer, bool awaits_body, std::string_view connection,
             std::string& output);
  /// `connection`: "" or what the header of this name must say. The exchange's room pays for a large answer.
  Outcome respond(Request& request, Exchange& exchange, std::string_view connection, std::string& output);
  /// Appends the answer to the exchange's reply, but returns a large body instead of appending it. Requires
  /// that the exchange misses no room.
  std::shared_ptr<const std::string> finish(Exchange& exchange, std::string_view connection,
                                            std::string& output);
  /// Appends an answer that closes.
  void refuse(const Refusal& refusal, bool is_head, std::string& output);
  /// The 503 for a write that has not run. See Exchange::may_be_cancelled.
  void refuse_cancelled(std::string_view connection, std::string& output);

  bool may_wait() const { return thread_ != ThreadKind::event_loop; }
  /// Appends a redirect, one that closes, if the request goes elsewhere whatever its body, which has not
  /// come. False, and appends nothing, when it may be for this node, or nobody knows yet. May wait.
  bool redirect(const Request& request_without_body, std::string& output);

 private:
  Need take_turn(Exchange& exchange, std::size_t cost);
  inline Outcome begin_key(const Request& request, const Target& target, Exchange& exchange,
                           std::string_view connection, std::string& output);
  Outcome begin_job(const Request& request, const Target& target, Exchange& exchange,
                    std::string_view connection, std::string& output);
  Outcome begin_batch(const Request& request, const Target& target, Exchange& exchange,
                      std::string_view connection, std::string& output);
  Outcome start_batch(std::unique_ptr<BatchRequest> batch, const Request& request, Exchange& exchange);
  Answer answer_to_reply(Exchange& exchange);
  Outcome open_stream(const Route& route, const Request& request, std::string_view connection,
                      std::string& output);
  Outcome upgrade(const Route& route, const Request& request, std::string_view connection,
                  std::string& output);
  Outcome run_httplib(const Request& request, Exchange& exchange, std::string_view connection,
                      std::string& output);
  Answer run_handler(const Route* route, const Request& request);
  Need find_room(const Route* route, const Request& request, std::size_t bytes, Reservation& room);

  Api& api_;
  Shared& shared_;
  const ThreadKind thread_;
  DateText date_;
};

}  // namespace dkv::http
