# The C++ driver with the client of another commit, whose sources are in CHECKOUT. libraries.py builds it.
cmake_minimum_required(VERSION 4.4)
project(contract_driver CXX)
set(CMAKE_UNITY_BUILD ON)
set(CMAKE_UNITY_BUILD_BATCH_SIZE 0)
add_subdirectory(${CHECKOUT} distrikv EXCLUDE_FROM_ALL)
add_executable(contract_driver driver.cpp)
target_link_libraries(contract_driver PRIVATE distrikv::client)
