# Writes OUTPUT, the source that defines ui::files(). NAMES are files in the folder PAGE; CHART_JS and DIFF_JS are libraries.
set(type.css "text/css; charset=utf-8")
set(type.html "text/html; charset=utf-8")
set(type.js "text/javascript; charset=utf-8")
set(type.svg "image/svg+xml")

function(embed name path)
  cmake_path(GET name EXTENSION LAST_ONLY extension)
  if(NOT DEFINED type${extension})
    message(FATAL_ERROR "${name}: add the content type of ${extension} to gateway/server/ui/embed.cmake")
  endif()
  file(SHA1 "${path}" hash)
  file(SIZE "${path}" size)
  file(READ "${path}" hex HEX)
  string(REGEX REPLACE "(..)" "\\\\x\\1" bytes "${hex}")
  set(rows "${rows}    {\"${name}\", \"${type${extension}}\", \"\\\"${hash}\\\"\", {\"${bytes}\", ${size}}},\n" PARENT_SCOPE)
endfunction()

foreach(name IN LISTS NAMES)
  embed(${name} "${PAGE}/${name}")
endforeach()
embed(chart.js "${CHART_JS}")
embed(diff.js "${DIFF_JS}")

file(WRITE "${OUTPUT}" "#include \"gateway/server/ui/files.hpp\"

std::span<const dkv::ui::File> dkv::ui::files() {
  static constexpr File kFiles[] = {
${rows}  };
  return kFiles;
}
")
