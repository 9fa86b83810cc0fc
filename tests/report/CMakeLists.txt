if(NOT DKV_SANITIZE)
  add_test(NAME test_count COMMAND /usr/bin/python3 -B -m unittest -v test_count WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(test_count PROPERTIES LABELS unit TIMEOUT 60)
endif()
