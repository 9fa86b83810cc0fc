// The error of a job's last failed try, as the content type of its key tries/NAME. There every finish deletes
// it, and it counts in no quota. README.md has the format.
#pragma once

#include <string>
#include <string_view>

namespace dkv::jobs {

/// A valid content type with as much as fits of the first line that is not blank. Empty if there is none.
/// `error` may have any bytes: those that are no printable UTF-8 become '?'.
std::string type_of_error(std::string_view error);
/// The line that type_of_error() has kept. Empty for any other content type.
std::string error_in_type(std::string_view type);

}  // namespace dkv::jobs
