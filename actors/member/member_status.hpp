// How a member describes itself to the operator: its role's status, its health and its sizes.
#pragma once

#include "actors/member/member_core.hpp"
#include "actors/member/operator_commands.hpp"

namespace dkv {

MemberStatus member_status(const MemberCore& core, const OperatorCommands& commands, const StatusQuery& query,
                           TimePoint now);

}  // namespace dkv
