# A program of somebody else's, with distri-kv installed or, where REPOSITORY names one, fetched from there: built by
# e2e/install_test.cpp.
cmake_minimum_required(VERSION 4.4)
project(consumer LANGUAGES CXX)
set(CMAKE_CXX_STANDARD 17)  # the client needs a newer one, and sees to that
add_compile_options(-Weffc++ -Werror)  # the client's sources and headers are none of its business
if(REPOSITORY)
  include(FetchContent)
  FetchContent_Declare(distrikv GIT_REPOSITORY ${REPOSITORY} GIT_TAG main)
  FetchContent_MakeAvailable(distrikv)
else()
  # The package satisfies a request for its own version or an earlier one, and for no later one.
  find_package(distrikv 0.99 QUIET)
  if(distrikv_FOUND)
    message(FATAL_ERROR "distrikv ${distrikv_VERSION} was accepted as 0.99")
  endif()
  find_package(distrikv 0.1 REQUIRED)
  find_package(distrikv 0.2 REQUIRED)
endif()
add_executable(consumer ${EXAMPLE} own.cpp)
target_link_libraries(consumer PRIVATE distrikv::client)
add_library(plugin SHARED plugin.cpp)
target_link_libraries(plugin PRIVATE distrikv::client)
target_link_options(plugin PRIVATE -Wl,--no-undefined)
