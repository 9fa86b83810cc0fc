#include "actors/execution/plan.hpp"

#include <algorithm>
#include <iterator>
#include <map>

#include "actors/execution/prefix_read.hpp"
#include "actors/execution/working_set.hpp"
#include "topology/atomic_batch.hpp"

namespace dkv {

namespace {

MergedResults failed_batch(std::size_t size, std::size_t index, OperationResult result) {
  MergedResults merged{std::vector(size, aborted()), result.code};
  merged.results[index] = std::move(result);
  return merged;
}

OperationResult join_shares(const Operation& operation, const std::vector<OperationResult>& shares) {
  Position etag;
  std::vector<rpc::ScanItem> items;
  for (const OperationResult& share : shares) {
    etag = add_etags(etag, share.version);
    if (operation.code != OpCode::get) continue;
    auto decoded = rpc::decode_items(share.value);
    if (!decoded) return failed_result({Errc::internal, decoded.error().message});
    std::move(decoded->begin(), decoded->end(), std::back_inserter(items));
  }
  std::ranges::sort(items, {}, &rpc::ScanItem::key);
  return compare_etag(operation, prefix_result(operation, items, etag));
}

}  // namespace

MergedResults merge_results(std::span<const Operation> operations, std::vector<PartResults> parts) {
  MergedResults merged{std::vector<OperationResult>(operations.size())};
  std::map<std::uint32_t, std::vector<OperationResult>> shares;
  for (PartResults& part : parts) {
    DKV_ASSERT(part.indexes.size() == part.results.size());
    for (std::size_t i = 0; i < part.indexes.size(); ++i) {
      const std::uint32_t index = part.indexes[i];
      OperationResult& result = part.results[i];
      if (!is_answer(result.code) && result.code != Errc::aborted)
        return failed_batch(operations.size(), index, std::move(result));
      if (operations[index].is_prefix) {
        shares[index].push_back(std::move(result));
      } else if (i >= part.lease_checks) {
        merged.results[index] = std::move(result);
      }
    }
  }
  std::size_t bytes = 0;
  for (std::uint32_t i = 0; i < operations.size(); ++i) {
    OperationResult& result = merged.results[i];
    if (operations[i].is_prefix) result = join_shares(operations[i], shares[i]);
    if (!writes(operations[i])) bytes += result.value.size();
    if (bytes > kMaxTransactionBytes) result = failed_result(transaction_too_large());
    if (!is_answer(result.code)) return failed_batch(operations.size(), i, std::move(result));
  }
  return merged;
}

void fill_versions(std::span<OperationResult> results, std::span<const WrittenVersion> versions) {
  std::vector<Position> written(results.size());
  for (const WrittenVersion& one : versions) {
    if (one.operation < written.size()) written[one.operation] = one.version;
  }
  for (OperationResult& result : results) {
    const std::uint64_t number = result.version.seq.value;
    if (result.version.epoch == Epoch{} && number != 0 && number <= written.size())
      result.version = written[number - 1];
  }
}

}  // namespace dkv
