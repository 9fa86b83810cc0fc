# Sourced by the scripts that build: the versions of the compiler and of CMake that the sources need.
# shellcheck shell=bash disable=SC2034

# CMakeLists.txt and environment.yml name them too.
gcc_version=16 cmake_version=4.4

# is_older VERSION OTHER: compares the first two numbers.
is_older() {
  local one other
  IFS=. read -r -a one <<<"$1"
  IFS=. read -r -a other <<<"$2"
  ((one[0] < other[0] || (one[0] == other[0] && one[1] < other[1])))
}

# Prints what is wrong with the compiler and the CMake that a new build folder would use, or nothing. Clang is not checked.
toolchain_problem() {
  local compiler answer problems=()
  read -r -a compiler <<<"${CXX:-c++}"
  if ! command -v "${compiler[0]}" >/dev/null; then
    problems+=("${compiler[0]} is missing")
  elif ! answer=$("${compiler[@]}" -E -P -x c++ - <<<'__clang__ __GNUC__' 2>/dev/null); then
    problems+=("${compiler[*]} does not work")
  elif [[ $answer =~ __clang__\ ([0-9]+) ]] && is_older "${BASH_REMATCH[1]}" "$gcc_version"; then
    problems+=("${compiler[*]} is GCC ${BASH_REMATCH[1]}")
  fi
  if ! command -v cmake >/dev/null; then
    problems+=("cmake is missing")
  elif [[ $(cmake --version) =~ version\ ([0-9.]+) ]] && is_older "${BASH_REMATCH[1]}" "$cmake_version"; then
    problems+=("cmake is version ${BASH_REMATCH[1]}")
  fi
  printf '%s' "${problems[0]:-}${problems[1]:+ and ${problems[1]}}"
}

# refuse_toolchain PROBLEM ADVICE...: ends the script.
refuse_toolchain() {
  fail "distri-kv needs GCC $gcc_version and CMake $cmake_version, or newer, but $1." \
    "If you have them, put them first in PATH, or name the compiler in CXX. Debian 12's apt has only older ones." \
    "${@:2}" "See gateway/docs/install.md. The portable tarball needs no build."
}

# has_older_gcc FOLDER: CMake configured this build folder with a GCC that is too old. It never detects a compiler again.
has_older_gcc() {
  local record pattern='CMAKE_CXX_COMPILER_ID "GNU".*CMAKE_CXX_COMPILER_VERSION "([0-9.]+)"'
  for record in "$1"/CMakeFiles/*/CMakeCXXCompiler.cmake; do
    if [[ -f $record && $(<"$record") =~ $pattern ]] && is_older "${BASH_REMATCH[1]}" "$gcc_version"; then return 0; fi
  done
  return 1
}
