// The dashboard's files, which embed.cmake compiles into the program.
#pragma once

#include <span>
#include <string_view>

namespace dkv::ui {

struct File {
  std::string_view name;  // relative to /ui/
  std::string_view content_type;
  std::string_view etag;  // with its quotes
  std::string_view bytes;
};

std::span<const File> files();

}  // namespace dkv::ui
