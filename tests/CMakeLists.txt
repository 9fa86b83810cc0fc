find_package(GTest REQUIRED)
find_package(rapidcheck REQUIRED)
include(GoogleTest)
# For all targets from here down.
link_libraries(dkv_options)
# It links a test several times as fast.
find_program(DKV_MOLD ld.mold)
mark_as_advanced(DKV_MOLD)
if(DKV_MOLD)
  add_link_options(-fuse-ld=mold)
endif()

# tests-<label>: the test programs of one label, for builds that run only those.
foreach(label unit sim runtime e2e bench)
  add_custom_target(tests-${label})
endforeach()

# Not optimized, what only tests need takes half the time to compile.
set(plain_options -O0)

# What most tests include, parsed once: a third of their time to compile. Not where one builds file by file, since
# a change of one of ours among them would compile every test anew; nor for ThreadSanitizer, which has one program.
if(CMAKE_UNITY_BUILD AND NOT DKV_SANITIZE STREQUAL "thread")
  file(WRITE ${CMAKE_CURRENT_BINARY_DIR}/headers.cpp "")
  add_library(dkv_test_headers OBJECT ${CMAKE_CURRENT_BINARY_DIR}/headers.cpp)
  target_link_libraries(dkv_test_headers PRIVATE GTest::gtest)
  target_compile_options(dkv_test_headers PRIVATE ${plain_options})
  target_precompile_headers(dkv_test_headers PRIVATE <gtest/gtest.h> <algorithm> <chrono> <functional> <map> <memory>
    <nlohmann/json.hpp> <optional> <string> <thread> <vector> ${PROJECT_SOURCE_DIR}/actors/runtime/message.hpp)
endif()

# Do not give any other target a definition with an absolute path: it would miss ccache in every other checkout.
add_library(dkv_test_paths STATIC paths.cpp)
target_compile_definitions(dkv_test_paths PRIVATE
  DKV_SOURCE="${PROJECT_SOURCE_DIR}" DKV_BUILD="${PROJECT_BINARY_DIR}" DKV_PROGRAMS="${CMAKE_RUNTIME_OUTPUT_DIRECTORY}")

# dkv_plain(NAME): has a target compiled so.
function(dkv_plain NAME)
  target_compile_options(${NAME} PRIVATE ${plain_options})
  if(TARGET dkv_test_headers)
    target_precompile_headers(${NAME} REUSE_FROM dkv_test_headers)
  endif()
endfunction()

# dkv_test(NAME LABEL unit SOURCES a_test.cpp USES dkv_messages): a GoogleTest program, each of whose
# tests ctest knows by name and LABEL. Labels: unit, sim, runtime, e2e, bench. Under a sanitizer, where a process takes
# 0.1 s to 0.2 s to begin, ctest knows a program as four shards of its tests, whose reports scripts/test counts.
# OPTIMIZED is for those that compute for minutes. Elsewhere what is tested is optimized, but for templates and inline
# functions that the test uses too: the linker takes the test's.
function(dkv_test NAME)
  cmake_parse_arguments(ARG "OPTIMIZED" "LABEL;TIMEOUT" "SOURCES;USES" ${ARGN})
  add_executable(${NAME} ${ARG_SOURCES})
  target_link_libraries(${NAME} PRIVATE ${ARG_USES} GTest::gtest GTest::gtest_main)
  if(NOT ARG_OPTIMIZED)
    dkv_plain(${NAME})
  endif()
  add_dependencies(tests-${ARG_LABEL} ${NAME})
  if(NOT ARG_TIMEOUT)
    set(ARG_TIMEOUT 300)
  endif()
  math(EXPR ARG_TIMEOUT "${ARG_TIMEOUT} * 3") # it shares the processors with other tests and compilers
  # COST: the long ones first, so that none is left for one processor in the end.
  if(NOT DKV_SANITIZE)
    # The build lists the tests, because ctest may start while other programs are still being linked.
    gtest_discover_tests(${NAME} DISCOVERY_MODE POST_BUILD DISCOVERY_TIMEOUT 600
      PROPERTIES LABELS "${ARG_LABEL}" TIMEOUT ${ARG_TIMEOUT} COST ${ARG_TIMEOUT})
    return()
  endif()
  foreach(shard RANGE 3)
    add_test(NAME ${NAME}-${shard} COMMAND ${NAME})
    set_tests_properties(${NAME}-${shard} PROPERTIES LABELS "${ARG_LABEL}" TIMEOUT 900 COST ${ARG_TIMEOUT}
      ENVIRONMENT "GTEST_TOTAL_SHARDS=4;GTEST_SHARD_INDEX=${shard};GTEST_OUTPUT=xml:${PROJECT_BINARY_DIR}/test-reports/${NAME}-${shard}.xml")
  endforeach()
endfunction()

# dkv_python_tests(PREFIX LABEL): each test_*.py of this folder is one test to ctest, named PREFIX.test_*. They run the
# programs from the build folder. scripts/test starts tests with the label "programs" before the C++ tests are built.
function(dkv_python_tests PREFIX LABEL)
  file(GLOB modules CONFIGURE_DEPENDS test_*.py)
  foreach(path ${modules})
    cmake_path(GET path STEM module)
    add_test(NAME ${PREFIX}.${module} COMMAND /usr/bin/python3 -m unittest -v ${module} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
    set_tests_properties(${PREFIX}.${module} PROPERTIES LABELS "${LABEL};programs" TIMEOUT 900 COST 500
      ENVIRONMENT "DKV_PROGRAMS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONPATH=${PROJECT_SOURCE_DIR}/gateway/python:${PROJECT_SOURCE_DIR}/tests/system;PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endfunction()

# dkv_runs(LABEL PROGRAM...): the tests of this folder run these programs, so building the folder or the label builds them.
function(dkv_runs LABEL)
  cmake_path(GET CMAKE_CURRENT_SOURCE_DIR FILENAME folder)
  add_custom_target(${folder}-programs ALL)
  add_dependencies(${folder}-programs ${ARGN})
  add_dependencies(tests-${LABEL} ${ARGN})
endfunction()

add_subdirectory(messages)
add_subdirectory(topology)
add_subdirectory(actors)
add_subdirectory(gateway)
add_subdirectory(linearizability)
add_subdirectory(lint)
add_subdirectory(report)
add_subdirectory(tiers)
add_subdirectory(sim)
add_subdirectory(e2e)
add_subdirectory(system)
add_subdirectory(contract)
add_subdirectory(chaos)
add_subdirectory(damage)
if(DKV_SANITIZE MATCHES "address")
  add_subdirectory(fuzz)
endif()
