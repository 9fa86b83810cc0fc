// Tells a store in another format of LMDB from a damaged one. A salvage or a repair would destroy it.
#pragma once

#include "actors/runtime/disk.hpp"

namespace dkv {

/// Errors: wrong_version, if both meta pages show the same other data version, header size or byte order.
/// Damage does not change both alike.
Result<void> refuse_foreign_format(const File& data_file);

}  // namespace dkv
