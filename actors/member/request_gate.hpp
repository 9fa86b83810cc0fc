// Sees each client request before the member's role does. It refuses those that the role cannot serve now,
// and answers the maintenance requests that concern the whole copy.
#pragma once

#include <optional>
#include <string>

#include "actors/member/compaction_requests.hpp"
#include "actors/member/member_core.hpp"

namespace dkv {

class RequestGate {
 public:
  explicit RequestGate(MemberCore& core) : core_(core) {}

  /// Returns true if it has replied. Otherwise the request is for the role.
  bool intercept(ClientRequest& message, TimePoint now, Effects& out);
  std::optional<Error> refusal_of(const rpc::Request& request, TimePoint now) const;
  void on_compaction_ended(const CompactionEnded& message);
  /// Advances the requested compactions. Requires a role.
  void tick(TimePoint now, Effects& out);

 private:
  /// Nothing if the request is for the role.
  std::optional<Result<std::string>> maintain(const rpc::Maintenance& request, TimePoint now, Effects& out);

  MemberCore& core_;
  CompactionRequests compactions_{core_.view.self, false};
  CompactionRequests estimates_{core_.view.self, true};
};

}  // namespace dkv
