cmake_minimum_required(VERSION 4.4)
project(distrikv VERSION 0.10.0 LANGUAGES CXX
        DESCRIPTION "A distributed key-value store: actors over ZeroMQ, LMDB on disk, HTTP at the door")

if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU" AND CMAKE_CXX_COMPILER_VERSION VERSION_LESS 16)
  message(FATAL_ERROR "distri-kv needs GCC 16 or newer, but ${CMAKE_CXX_COMPILER} is GCC ${CMAKE_CXX_COMPILER_VERSION}.")
endif()

set(CMAKE_CXX_STANDARD 23)
set(CMAKE_CXX_STANDARD_REQUIRED ON)
set(CMAKE_CXX_EXTENSIONS OFF)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF) # there are none, and the scan would preprocess every source twice
set(CMAKE_RUNTIME_OUTPUT_DIRECTORY ${PROJECT_BINARY_DIR}/bin)

# A project that takes this one in, by FetchContent or add_subdirectory, gets distrikv::client; the rest if it asks.
option(DKV_PROGRAMS "Build distrikvd, distrikv and the load programs" ${PROJECT_IS_TOP_LEVEL})
option(DKV_TESTS "Build the tests, and with them the programs" ${PROJECT_IS_TOP_LEVEL})
option(DKV_STRICT "Turn on compiler warnings, and treat them and linter findings as errors" OFF)
set(DKV_SANITIZE "" CACHE STRING "Sanitizers to build with, as -fsanitize= takes them")
if(DKV_TESTS)
  set(DKV_PROGRAMS ON)
endif()

if(PROJECT_IS_TOP_LEVEL)
  set(CMAKE_EXPORT_COMPILE_COMMANDS ON)
  if(NOT CMAKE_BUILD_TYPE)
    set(CMAKE_BUILD_TYPE Release)
  endif()
  # Invariants are checked by DKV_ASSERT in every build; the libraries' own assert()s are not needed in ours.
  set(CMAKE_CXX_FLAGS_RELEASE "-O2 -DNDEBUG")
  set(CMAKE_CXX_FLAGS_DEBUG "-O1 -g -fno-omit-frame-pointer")
  if(DKV_SANITIZE)
    set(CMAKE_CXX_FLAGS_DEBUG "-Og -g") # instrumented code compiles in two thirds of the time
  endif()
endif()

include(GNUInstallDirs)
find_package(PkgConfig REQUIRED)

# dkv_find(NAME MODULE [PACKAGE name | HEADER file]): defines PkgConfig::NAME for a library that not every distribution
# describes to pkg-config. Without MODULE, it takes the library's CMake package, or else its header and libNAME.
function(dkv_find NAME MODULE)
  cmake_parse_arguments(ARG "" "PACKAGE;HEADER" "" ${ARGN})
  pkg_check_modules(${NAME} QUIET IMPORTED_TARGET GLOBAL ${MODULE})
  if(TARGET PkgConfig::${NAME})
    return()
  endif()
  add_library(PkgConfig::${NAME} INTERFACE IMPORTED GLOBAL)
  if(ARG_PACKAGE)
    unset(${NAME}_FOUND CACHE) # find_package would take it for the answer of the package
    find_package(${ARG_PACKAGE} CONFIG REQUIRED GLOBAL)
    target_link_libraries(PkgConfig::${NAME} INTERFACE ${ARG_PACKAGE}::${ARG_PACKAGE})
  else()
    find_path(DKV_${NAME}_INCLUDE_DIR ${ARG_HEADER} REQUIRED)
    find_library(DKV_${NAME}_LIBRARY ${NAME} REQUIRED)
    target_include_directories(PkgConfig::${NAME} INTERFACE ${DKV_${NAME}_INCLUDE_DIR})
    target_link_libraries(PkgConfig::${NAME} INTERFACE ${DKV_${NAME}_LIBRARY})
  endif()
endfunction()

# GLOBAL: what the client is linked with must be known where a project links the client.
find_package(Threads REQUIRED GLOBAL)
pkg_check_modules(zmq REQUIRED IMPORTED_TARGET GLOBAL libzmq)
# CMake rewrites libzmq's -isystem flag only in its first run. Without this, the second run would recompile its users.
set_target_properties(PkgConfig::zmq PROPERTIES
  INTERFACE_INCLUDE_DIRECTORIES "$CACHE{zmq_INCLUDE_DIRS}" INTERFACE_COMPILE_OPTIONS "$CACHE{zmq_CFLAGS_OTHER}")
pkg_check_modules(xxhash REQUIRED IMPORTED_TARGET GLOBAL libxxhash)
pkg_check_modules(openssl REQUIRED IMPORTED_TARGET GLOBAL openssl>=3)
dkv_find(tomlplusplus tomlplusplus PACKAGE tomlplusplus)
find_package(nlohmann_json REQUIRED GLOBAL)
find_path(DKV_cppzmq_INCLUDE_DIR zmq.hpp HINTS ${zmq_INCLUDE_DIRS} REQUIRED)
find_path(DKV_msgpack_INCLUDE_DIR msgpack.hpp REQUIRED)
if(DKV_PROGRAMS)
  dkv_find(lmdb lmdb HEADER lmdb.h)
  pkg_check_modules(zstd REQUIRED IMPORTED_TARGET GLOBAL libzstd)
  dkv_find(spdlog spdlog PACKAGE spdlog)
  dkv_find(fmt fmt PACKAGE fmt) # comes with spdlog
  find_package(ZLIB REQUIRED)
  dkv_find(httplib cpp-httplib PACKAGE httplib)
  if(NOT httplib_FOUND)
    target_link_libraries(PkgConfig::httplib INTERFACE anl) # its package forgets that glibc before 2.34 needs this
    get_target_property(httplib_type httplib::httplib TYPE)
    if(httplib_type STREQUAL INTERFACE_LIBRARY) # conda-forge's is header-only, and leaves gzip off
      target_compile_definitions(PkgConfig::httplib INTERFACE CPPHTTPLIB_ZLIB_SUPPORT)
      target_link_libraries(PkgConfig::httplib INTERFACE ZLIB::ZLIB)
    endif()
  endif()
  dkv_find(simdjson simdjson PACKAGE simdjson)
  dkv_find(unistring libunistring HEADER unistr.h)
  find_package(CLI11 REQUIRED)
  pkg_check_modules(uring IMPORTED_TARGET GLOBAL liburing>=2.2) # optional
  if(uring_FOUND)
    target_compile_definitions(PkgConfig::uring INTERFACE DKV_HAS_LIBURING)
    # Linked statically where possible, so that a machine without this optional library can run the server.
    find_library(DKV_uring_ARCHIVE liburing.a PATHS ${uring_LIBDIR} NO_DEFAULT_PATH)
    if(DKV_uring_ARCHIVE)
      set_target_properties(PkgConfig::uring PROPERTIES INTERFACE_LINK_LIBRARIES ${DKV_uring_ARCHIVE})
    endif()
  endif()

  if(NOT lmdb_FOUND)
    file(STRINGS ${DKV_lmdb_INCLUDE_DIR}/lmdb.h lmdb_VERSION REGEX "^#define[ \t]+MDB_VERSION_(MAJOR|MINOR|PATCH)[ \t]")
    string(REGEX MATCHALL "[0-9]+" lmdb_VERSION "${lmdb_VERSION}")
    list(JOIN lmdb_VERSION . lmdb_VERSION)
  endif()
  # The store checks LMDB's pages itself. Their format changes with 0.9.90, the development version of 1.0.
  if(NOT lmdb_VERSION VERSION_LESS 0.9.90)
    message(FATAL_ERROR "LMDB ${lmdb_VERSION} has another file format. Install a version before 0.9.90.")
  endif()
endif()

# What every target of ours is compiled with, and no other; libraries' headers come in as system headers.
add_library(dkv_options INTERFACE)
target_include_directories(dkv_options INTERFACE ${PROJECT_SOURCE_DIR})
target_include_directories(dkv_options SYSTEM INTERFACE ${DKV_cppzmq_INCLUDE_DIR} ${DKV_msgpack_INCLUDE_DIR})
if(DKV_SANITIZE OR (PROJECT_IS_TOP_LEVEL AND NOT DKV_STRICT))
  # The analyses behind warnings take time, and instrumentation causes false ones. Strict builds check the same sources.
  target_compile_options(dkv_options INTERFACE -w)
elseif(PROJECT_IS_TOP_LEVEL)
  target_compile_options(dkv_options INTERFACE -Wall -Wextra -Wshadow -Wconversion -Werror
    # GCC reports strings inside std::variant and Result as maybe uninitialized where they are not.
    $<$<CXX_COMPILER_ID:GNU>:-Wno-maybe-uninitialized>)
else()
  # That project's warnings, and its -Werror, are for its own sources.
  target_compile_options(dkv_options INTERFACE -w)
endif()
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # There every source is an included file, where this warns of classes of its anonymous namespace.
  target_compile_options(dkv_options INTERFACE -Wno-subobject-linkage)
  # With the default of 128 MiB, GCC spends a tenth of its time collecting garbage.
  target_compile_options(dkv_options INTERFACE --param=ggc-min-heapsize=524288)
  # These passes take time to compile, and save few instructions on the path of a request (scripts/bench --check).
  target_compile_options(dkv_options INTERFACE -fno-schedule-insns2 -fno-ipa-icf -fno-tree-pta -fno-gcse -fno-rerun-cse-after-loop
    -fno-late-combine-instructions)
  # Saves a jump in each call of a shared library, such as memcpy().
  target_compile_options(dkv_options INTERFACE -fno-plt)
endif()
target_compile_definitions(dkv_options INTERFACE MSGPACK_NO_BOOST DKV_VERSION="${PROJECT_VERSION}")
target_link_libraries(dkv_options INTERFACE Threads::Threads)
if(DKV_SANITIZE)
  # -g1: names and lines, which is what reports show; full debug information doubles the build's time.
  target_compile_options(dkv_options INTERFACE -fsanitize=${DKV_SANITIZE} -fno-sanitize-recover=all -g1 -fno-omit-frame-pointer)
  target_link_options(dkv_options INTERFACE -fsanitize=${DKV_SANITIZE})
  if(DKV_SANITIZE MATCHES "undefined")
    # Checks of every access to a member, a quarter of the time to compile, that find nothing here which the others
    # do not: a null pointer and a wrong size end in AddressSanitizer, nothing is cast to where it may not lie.
    target_compile_options(dkv_options INTERFACE -fno-sanitize=null,vptr,alignment,object-size)
  endif()
endif()

# dkv_unit(NAME): a static library, unless an earlier folder has made it. In a unity build, it is one compiler run.
function(dkv_unit NAME)
  if(NOT TARGET ${NAME})
    add_library(${NAME} STATIC)
  endif()
endfunction()

# dkv_library(NAME SOURCES a.cpp b.cpp [COMPILED_WITH unit c.cpp] [LINKS x] [USES y]): one library per folder. LINKS are
# part of its headers' contract, USES are its own business. A unity build compiles the sources of COMPILED_WITH as a part
# of that other library, whose optimization level suits them better.
function(dkv_library NAME)
  cmake_parse_arguments(ARG "" "" "SOURCES;COMPILED_WITH;LINKS;USES" ${ARGN})
  if(DKV_JOINED)
    add_library(${NAME} INTERFACE)
    target_link_libraries(${NAME} INTERFACE ${DKV_JOINED})
    set(NAME ${DKV_JOINED})
    list(REMOVE_ITEM ARG_LINKS ${NAME})
  endif()
  dkv_unit(${NAME})
  target_sources(${NAME} PRIVATE ${ARG_SOURCES})
  list(POP_FRONT ARG_COMPILED_WITH unit)
  if(unit AND CMAKE_UNITY_BUILD)
    dkv_unit(${unit})
    target_sources(${unit} PRIVATE ${ARG_COMPILED_WITH})
    target_link_libraries(${unit} PRIVATE ${NAME} ${ARG_USES})
    target_link_libraries(${NAME} PRIVATE ${unit})
  elseif(unit)
    target_sources(${NAME} PRIVATE ${ARG_COMPILED_WITH})
  endif()
  target_include_directories(${NAME} PUBLIC ${PROJECT_SOURCE_DIR})
  target_compile_features(${NAME} PUBLIC cxx_std_23)
  target_link_libraries(${NAME} PUBLIC ${ARG_LINKS} PRIVATE dkv_options ${ARG_USES})
  if(NOT PROJECT_IS_TOP_LEVEL)
    set_target_properties(${NAME} PROPERTIES SYSTEM ON)
  endif()
endfunction()

# dkv_join(NAME): in a unity build, the libraries that follow in this folder become the one library NAME, and so one
# compiler run. Each run spends about eight seconds on headers and templates that they share.
macro(dkv_join NAME)
  if(CMAKE_UNITY_BUILD)
    set(DKV_JOINED ${NAME})
    dkv_unit(${NAME})
  endif()
endmacro()

# dkv_cold(NAME LEVEL): in a unity build, a target that is not on the path of requests gets a lower optimization level.
function(dkv_cold NAME LEVEL)
  if(CMAKE_UNITY_BUILD AND NOT DKV_SANITIZE)
    target_compile_options(${NAME} PRIVATE ${LEVEL})
  endif()
endfunction()

# dkv_program(NAME SOURCES a.cpp [USES x] [HOT y]): the linker keeps the first copy of each template and inline function.
# The HOT libraries are linked before any cold one, so that their optimized copies are kept.
function(dkv_program NAME)
  cmake_parse_arguments(ARG "" "" "SOURCES;USES;HOT" ${ARGN})
  add_executable(${NAME} ${ARG_SOURCES})
  target_link_libraries(${NAME} PRIVATE dkv_options ${ARG_USES})
  if(CMAKE_UNITY_BUILD)
    list(TRANSFORM ARG_HOT REPLACE ".+" "$<TARGET_OBJECTS:\\0>")
    target_sources(${NAME} PRIVATE ${ARG_HOT})
  endif()
endfunction()

# dkv_precompile(NAME LEVEL HEADERS a.hpp TARGETS x y): in a unity build, these targets, which have that optimization
# level, parse their common headers once. GCC accepts a precompiled header only with the options that it was made with.
function(dkv_precompile NAME LEVEL)
  cmake_parse_arguments(ARG "" "" "HEADERS;TARGETS" ${ARGN})
  if(NOT CMAKE_UNITY_BUILD OR DKV_SANITIZE)
    return()
  endif()
  file(CONFIGURE OUTPUT ${NAME}.cpp CONTENT "")
  add_library(${NAME} OBJECT ${PROJECT_BINARY_DIR}/${NAME}.cpp)
  target_link_libraries(${NAME} PRIVATE dkv_options nlohmann_json::nlohmann_json)
  target_compile_options(${NAME} PRIVATE ${LEVEL})
  target_precompile_headers(${NAME} PRIVATE <algorithm> <atomic> <charconv> <chrono> <condition_variable> <deque> <filesystem>
    <functional> <map> <memory> <mutex> <random> <set> <thread> <unordered_map> actors/runtime/message.hpp ${ARG_HEADERS})
  foreach(target ${ARG_TARGETS})
    target_precompile_headers(${target} REUSE_FROM ${NAME})
  endforeach()
endfunction()

# The optimized libraries of the actors, which a program that runs them names as HOT.
set(DKV_HOT_ACTORS dkv_messages dkv_runtime dkv_store dkv_shard_parts dkv_shard_roles)

# Sources depend only downward: messages <- topology <- actors <- gateway. In a unity build, COMPILED_WITH also links upward.
add_subdirectory(messages)
add_subdirectory(topology)
if(DKV_PROGRAMS)
  add_subdirectory(actors)
endif()
add_subdirectory(gateway)
if(DKV_PROGRAMS)
  dkv_precompile(dkv_hot_headers ""
    TARGETS dkv_runtime dkv_store dkv_shard_parts dkv_shard_roles dkv_formats dkv_backup_parts dkv_request_path distrikv)
  dkv_precompile(dkv_cold_headers -Og HEADERS <nlohmann/json.hpp>
    TARGETS dkv_node_actors dkv_emergencies dkv_node_parts dkv_node_server dkv_cli_control)
  # The load test is for users too: it needs nothing that only the tests need.
  add_subdirectory(tests/bench)
endif()

if(DKV_TESTS)
  enable_testing()
  add_subdirectory(tests)
endif()
