// A base file: each of its blocks is one chunk of records.
#pragma once

#include <cstdint>
#include <filesystem>
#include <memory>
#include <string>
#include <string_view>

#include "gateway/recovery/backup/chain.hpp"

namespace dkv::backup {

/// Skips chunks whose keys are all below `from_key`. Errors: those of BlockReader.
Result<std::unique_ptr<BaseReader>> open_base_file(const std::filesystem::path& folder,
                                                   const std::string& name, std::string_view from_key);

/// The number of records in a result of RecordPacker::finish(). It reads only the chunk's first bytes.
std::uint64_t records_in_chunk(std::string_view chunk);

/// Counts content types and other reserved records, as far as the base can be read.
std::uint64_t reserved_records_in_base(const std::filesystem::path& folder, const std::string& name);

}  // namespace dkv::backup
