dkv_test(record_format_test LABEL unit SOURCES record_format_test.cpp ${PROJECT_SOURCE_DIR}/gateway/cli/data/record_format.cpp
  USES dkv_messages dkv_text nlohmann_json::nlohmann_json rapidcheck)
dkv_test(time_text_test LABEL unit SOURCES time_text_test.cpp USES dkv_messages dkv_text)

# The programs and wrong input. They are run from the build folder. A sanitizer would build them for this alone.
if(DKV_SANITIZE)
  return()
endif()
dkv_python_tests(cli unit)
dkv_runs(unit distrikv distrikvd)
