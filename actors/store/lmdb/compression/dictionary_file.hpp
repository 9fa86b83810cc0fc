// A second copy of a store's dictionary, in the file "dictionary" beside data.mdb. It is for salvage:
// without it, one damaged page could cost every compressed record.
#pragma once

#include <string>

#include "actors/runtime/disk.hpp"
#include "actors/store/lmdb/compression/dictionary.hpp"
#include "messages/result.hpp"

namespace dkv::lmdb {

/// Null if the file is missing or damaged.
DictionaryPtr read_dictionary_file(Disk& folder);
/// Makes the file hold `dictionary`, or removes it if that is null. Errors: io_error, disk_full.
Result<void> update_dictionary_file(const std::string& folder, const DictionaryPtr& dictionary);

}  // namespace dkv::lmdb
