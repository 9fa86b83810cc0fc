add_library(dkv_linearizability STATIC check.cpp explain.cpp history.cpp model.cpp search.cpp serializable.cpp sums.cpp)
target_link_libraries(dkv_linearizability PUBLIC dkv_messages)

# The checker is the tests' own: a sanitizer would look at what nobody else runs.
if(NOT DKV_SANITIZE)
  dkv_test(test_linearizability LABEL unit SOURCES check_test.cpp random_history_test.cpp serializable_test.cpp sums_test.cpp USES dkv_linearizability)
endif()
