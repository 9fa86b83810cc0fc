if(DKV_SANITIZE)
  return()
endif()
dkv_python_tests(system e2e)
dkv_runs(e2e distrikv distrikvd distrikv-load conformance_driver)
# The only test that needs the simulator runs later, so that the others do not wait for that to compile.
add_custom_target(system-simulator ALL)
add_dependencies(system-simulator distrikv-sim)
set_tests_properties(system.test_safety_rules PROPERTIES LABELS e2e)
