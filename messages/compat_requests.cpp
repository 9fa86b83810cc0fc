#include "messages/compat_requests.hpp"

#include <algorithm>
#include <initializer_list>
#include <utility>

namespace dkv::compat {

namespace {

/// `details` are ordered from the newest to the oldest.
bool clear_first_set(std::initializer_list<bool*> details) {
  const auto* const set = std::ranges::find_if(details, [](const bool* detail) { return *detail; });
  return set != details.end() && std::exchange(**set, false);
}

bool drop_newest_scan_detail(rpc::Request& request) {
  rpc::Scan scan = *request.scan;
  if (!clear_first_set({&scan.defers_large, &scan.packs_keys, &scan.with_sizes, &scan.checks_coverage})) {
    if (scan.grouping.delimiter.empty()) return false;
    scan.grouping = {};
  }
  scan.with_types = scan.with_types && scan.checks_coverage;
  request.scan = std::make_shared<const rpc::Scan>(std::move(scan));
  return true;
}

}  // namespace

bool drop_newest_detail(rpc::Request& request) {
  if (request.type == rpc::Type::status) {
    return clear_first_set({&request.with_conditions, &request.reads_format_8, &request.with_problems,
                            &request.with_trust, &request.with_disk, &request.with_usage, &request.whole});
  }
  if (request.type == rpc::Type::topology) {  // `whole` stays: its callers cannot do with less
    return clear_first_set({&request.reads_format_9, &request.reads_format_8,
                            &request.reads_resilience_format, &request.reads_transactions_format,
                            &request.with_founders, &request.reads_extended_format});
  }
  return request.type == rpc::Type::scan && drop_newest_scan_detail(request);
}

std::optional<std::vector<Operation>> without_types(const rpc::Request& request,
                                                    std::span<const OperationResult> results) {
  const auto is_refused = [](const OperationResult& result) {
    return result.code == Errc::aborted || result.code == Errc::bad_request || result.code == Errc::too_large;
  };
  if (!request.atomic || !std::ranges::all_of(results, is_refused) ||
      std::ranges::none_of(request.operations, &Operation::tells_type))
    return std::nullopt;
  std::vector<Operation> plain = request.operations;
  for (Operation& operation : plain) operation.tells_type = false;
  return plain;
}

}  // namespace dkv::compat
