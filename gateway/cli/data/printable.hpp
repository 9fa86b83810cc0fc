// Keys and values on lines for a person.
#pragma once

#include <string>
#include <string_view>

namespace dkv::cli {

/// The bytes as they are, or as bash's $'…' where they could be taken for something else: control characters,
/// what turns the direction of writing, bytes that are no UTF-8, and what looks like a $'…' itself. It has no
/// line break and no tab, and can be pasted into a shell.
std::string printable(std::string_view bytes);

/// For a column of a table: "-" if there are no bytes. It also quotes a real "-", and a space at either end.
std::string printable_field(std::string_view bytes);

}  // namespace dkv::cli
