// Asks a node for the token hash in its admin.hash. No topology has that hash if the first user command
// replaced the token, but a backup needs it: a cluster that is rebuilt with the same files accepts it again.
#pragma once

#include "messages/rpc.hpp"
#include "topology/access/credentials.hpp"

namespace dkv {

/// A dry run for a name that no user can have. The answer is the hash in hexadecimal. An open node answers
/// with bad_request, and so does one of 0.9.0.
inline rpc::Control first_token_query() {
  rpc::Control query{};
  query.action = rpc::ControlAction::grant;
  query.user.name = kFirstAdminFile;
  query.only_tells = true;
  return query;
}

}  // namespace dkv
