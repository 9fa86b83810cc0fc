// Store::scrub() for an LMDB store: the checks of `distrikv check`, in steps between commits. Like that
// command it reads the file without LMDB. Its progress is kept in the file "scrub" beside data.mdb.
#pragma once

#include <string>
#include <string_view>

#include "actors/store/store.hpp"

namespace dkv::lmdb {

/// As Store::scrub(), for the store in `folder`. Nobody may write it meanwhile.
Result<ScrubStep> scrub_some(const std::string& folder, std::string_view resume_at, Store::ScrubReads reads);

ScrubProgress load_scrub_progress(const std::string& folder);
void save_scrub_progress(const std::string& folder, const ScrubProgress& progress);

}  // namespace dkv::lmdb
