if(DKV_SANITIZE)
  return()
endif()
dkv_python_tests(system e2e)
dkv_runs(e2e distrikv distrikvd distrikv-load conformance_driver)
# Only a long test needs it.
add_dependencies(system-programs distrikv-sim)
