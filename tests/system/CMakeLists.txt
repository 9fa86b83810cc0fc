# Each test_*.py is one test to ctest.
if(DKV_SANITIZE)
  return()
endif()
file(GLOB modules CONFIGURE_DEPENDS test_*.py)
foreach(path ${modules})
  cmake_path(GET path STEM module)
  add_test(NAME system.${module} COMMAND /usr/bin/python3 -m unittest -v ${module} WORKING_DIRECTORY ${CMAKE_CURRENT_SOURCE_DIR})
  set_tests_properties(system.${module} PROPERTIES LABELS e2e TIMEOUT 400 COST 500
    ENVIRONMENT "DKV_PROGRAMS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONPATH=${PROJECT_SOURCE_DIR}/gateway/python;PYTHONDONTWRITEBYTECODE=1")
endforeach()
add_dependencies(tests-e2e distrikv distrikvd distrikv-sim)
