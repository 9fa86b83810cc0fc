// Has requests answered, and makes the bytes of the answers. A request for one key is read here, and answered
// once the backend's reply has come; nobody waits for that. What may take longer is for a responder that may
// wait: those of the workers (exchange.hpp). Each thread has one of its own.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "gateway/http/api.hpp"
#include "gateway/http/server/connection.hpp"

namespace dkv::http {

/// The answer to a request that threw an exception.
Answer failed_inside();

class Responder {
 public:
  /// What has become of a request. Nothing set: its answer has been appended.
  struct Outcome {
    std::string body{};                         // to be sent after what was appended: a large one
    ByteBudget::Share share{};                  // of Shared::answers, for a large answer until it is sent
    std::shared_ptr<const WatchAsked> watch{};  // what was appended begins an event stream
    std::unique_ptr<KeyRequest> question{};     // the backend is to be asked this; then comes finish()
    bool must_wait = false;                     // it is for a responder that may wait, all anew
  };

  Responder(Api& api, Shared& shared) : api_(api), shared_(shared) {}
  virtual ~Responder() = default;
  Responder(const Responder&) = delete;
  Responder& operator=(const Responder&) = delete;

  /// `connection`: "" or what the header of this name must say.
  Outcome respond(const Request& request, std::string_view connection, std::string& output);
  /// The request that `asked` came from, by the backend's reply.
  Outcome finish(const KeyRequest& asked, rpc::Reply& reply, std::string_view connection,
                 std::string& output);
  /// Appends an answer that closes.
  void refuse(const Refusal& refusal, bool is_head, std::string& output);

  virtual bool may_wait() const { return false; }
  /// Appends a redirect, one that closes, if the request goes elsewhere whatever its body, which has not
  /// come. False, and appends nothing, when it may be for this node, or nobody knows yet. May wait.
  bool redirect(const Request& request_without_body, std::string& output);

 protected:
  /// Of a request that is not for one key.
  virtual Outcome answer_other(const Request& request, std::string_view connection, std::string& output);
  /// Takes a share for a large body that is going to be sent. Only reads have one without room, so refusing
  /// it loses nothing.
  Answer within_limits(Answer answer, bool is_head, ByteBudget::Share& share);

  Api& api_;
  Shared& shared_;
  DateText date_;
};

}  // namespace dkv::http
