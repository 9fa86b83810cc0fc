#include "messages/compat_requests.hpp"

#include <algorithm>

namespace dkv::compat {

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
