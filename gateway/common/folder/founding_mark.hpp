// The mark with which `distrikvd --init` lets a data folder take part in forming a new cluster. An empty node
// cannot tell a lost disk from a first start, so somebody must say which it is.
//
// Only the file's existence counts. None of these functions needs the folder's lock.
#pragma once

#include <string>

#include "messages/result.hpp"

namespace dkv {

inline constexpr const char* kFoundingMarkFile = "may-form-cluster";

/// Whether the folder remembers a cluster. Errors: those of read_saved_state().
Result<bool> has_belonged_to_cluster(const std::string& data);

bool has_founding_mark(const std::string& data);

/// Durable. Makes the folder if it is missing. Errors: io_error, disk_full.
Result<void> write_founding_mark(const std::string& data);

/// A mark that stays is harmless, because it adds nothing to a folder that has belonged to a cluster.
void remove_founding_mark(const std::string& data);

}  // namespace dkv
