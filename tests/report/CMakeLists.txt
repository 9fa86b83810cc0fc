if(NOT DKV_SANITIZE)
  add_test(NAME test_report COMMAND /usr/bin/python3 -B -m unittest -v test_count test_causes
           WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(test_report PROPERTIES LABELS unit TIMEOUT 60)
endif()
