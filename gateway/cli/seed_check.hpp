// A client follows whichever seed answers first. If another cluster has taken over one of their addresses, a
// command would act on that cluster by chance.
#pragma once

#include "gateway/client/options.hpp"

namespace dkv::cli {

/// Asks all seeds briefly. If most of them answer, it drops the others, which are not checked.
/// Errors: unavailable if two belong to different clusters.
Result<void> check_seeds(ClientOptions& options);

}  // namespace dkv::cli
