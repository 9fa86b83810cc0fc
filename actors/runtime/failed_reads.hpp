// Repeats a failed read of a real file, and reports it to the copy that owns the file. The table of owners is
// global, because an error in a memory map arrives as a signal, with nothing but an address.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <sys/types.h>

#include "actors/runtime/disk_faults.hpp"

namespace dkv {

/// pread(2), with three attempts.
ssize_t pread_with_retries(int descriptor, char* into, std::size_t bytes, std::uint64_t offset);

/// Failed reads of the files directly in `folder` go to `faults`, as long as that exists.
void watch_failed_reads(const std::string& folder, const std::shared_ptr<DiskFaults>& faults);

/// Returns whether the error is known to last. The path must have no symbolic links.
bool report_failed_read(FailedRead read);
/// The same for an open file.
bool report_failed_read(int descriptor, std::uint64_t offset, std::size_t bytes);

}  // namespace dkv
