# What linters say of new sources. Once is enough: not again beside sanitizers.
if(DKV_SANITIZE)
  return()
endif()
# A newer linter has new checks, which must not fail a user's run.
if(NOT DKV_STRICT)
  set(advisory --advisory)
endif()
foreach(language cpp format python shell javascript)
  add_test(NAME lint_${language} COMMAND ${CMAKE_CURRENT_SOURCE_DIR}/lint.py ${language} ${PROJECT_BINARY_DIR} ${advisory})
  set_tests_properties(lint_${language} PROPERTIES LABELS lint TIMEOUT 7200 COST 900 SKIP_RETURN_CODE 77)
endforeach()
add_test(NAME test_lint COMMAND /usr/bin/python3 -B -m unittest -v test_lint WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
set_tests_properties(test_lint PROPERTIES LABELS lint TIMEOUT 3600)
