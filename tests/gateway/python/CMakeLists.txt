# The Python client's tests. The live one skips itself unless DISTRIKV_NODES names a cluster.
if(DKV_SANITIZE)
  return()
endif()
add_test(NAME python_client
  COMMAND /usr/bin/python3 -m unittest discover --start-directory ${CMAKE_CURRENT_SOURCE_DIR} --pattern "test_*.py" -v)
set_tests_properties(python_client PROPERTIES LABELS unit TIMEOUT 400 COST 500
  ENVIRONMENT "PYTHONPATH=${PROJECT_SOURCE_DIR}/gateway/python;PYTHONDONTWRITEBYTECODE=1")
