dkv_test(record_format_test LABEL unit SOURCES record_format_test.cpp USES dkv_record_format nlohmann_json::nlohmann_json rapidcheck)

# The programs and wrong input. They are run from the build folder. A sanitizer would build them for this alone.
if(DKV_SANITIZE)
  return()
endif()
add_test(NAME cli_usage
  COMMAND /usr/bin/python3 -m unittest discover --start-directory ${CMAKE_CURRENT_SOURCE_DIR} --pattern "test_*.py" -v)
set_tests_properties(cli_usage PROPERTIES LABELS unit TIMEOUT 600 COST 600
  ENVIRONMENT "DKV_PROGRAMS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONPATH=${PROJECT_SOURCE_DIR}/gateway/python;PYTHONDONTWRITEBYTECODE=1")
add_dependencies(tests-unit distrikv distrikvd)
