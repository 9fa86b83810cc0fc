// The folders that tests read. Only paths.cpp is compiled with absolute paths, so ccache can share every
// other object between checkouts.
#pragma once

#include <string>

namespace dkv::test {

/// The root of the checkout. Like the other paths, it is absolute and has no trailing slash.
std::string source_folder();
std::string build_folder();
/// The folder of the built programs.
std::string programs_folder();

}  // namespace dkv::test
