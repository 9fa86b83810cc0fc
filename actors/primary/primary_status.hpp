// How a primary describes itself to the operator.
#pragma once

#include <string>

#include "actors/migration/migrator.hpp"
#include "actors/primary/log_readers.hpp"
#include "actors/primary/primary_core.hpp"
#include "actors/transaction/transactions.hpp"

namespace dkv {

/// `remark` is shown while there is no problem.
MemberStatus primary_status(const PrimaryCore& core, const LogReaders& readers, const Migrator& migrator,
                            const Transactions& transactions, const std::string& remark, TimePoint now);

}  // namespace dkv
