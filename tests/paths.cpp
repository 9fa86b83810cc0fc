#include "tests/paths.hpp"

namespace dkv::test {

std::string source_folder() { return DKV_SOURCE; }
std::string build_folder() { return DKV_BUILD; }
std::string programs_folder() { return DKV_PROGRAMS; }

}  // namespace dkv::test
