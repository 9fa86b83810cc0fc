// One page of a scan: some of a copy's records in order, bounded in number, in bytes and in time.
#pragma once

#include "actors/store/shard_copy.hpp"
#include "messages/rpc.hpp"

namespace dkv {

/// Where `expired` is given, records whose time is over are left out, and their keys added to it: their
/// primary removes them. Where `is_here` is given, what it says no to is left out. Errors: those of
/// CopyRecords::get(). If it leaves `wait` pending, the page is void.
Result<rpc::ScanReply> scan_page(ShardCopy& copy, const rpc::Scan& scan, TimePoint now,
                                 std::vector<std::string>* expired = nullptr,
                                 const CopyRecords::Passer& is_here = {}, DiskWait* wait = nullptr);

}  // namespace dkv
