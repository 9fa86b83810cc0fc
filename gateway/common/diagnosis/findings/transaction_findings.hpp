// What the nodes report about transactions: their counts, and keys that stay locked. Also the counts of
// leases.
#pragma once

#include "gateway/common/diagnosis/diagnosis.hpp"

namespace dkv {

struct ShardCounts {
  TransactionStatus transactions;
  KeyLeaseStatus leases;
};

/// Sums the counters of all the shard's copies that answer, each since its node started. The locks and leases
/// are its primary's.
ShardCounts counts_of(const ClusterView& view, ShardId shard);

/// Adds a problem for keys that stay locked.
void add_transaction_findings(const ClusterView& view, Diagnosis& diagnosis);

}  // namespace dkv
