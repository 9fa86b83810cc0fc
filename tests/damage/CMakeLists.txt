if(DKV_SANITIZE)
  return()
endif()
add_test(NAME damage.short COMMAND ${PROJECT_SOURCE_DIR}/scripts/damage-sweep --cases 48 --programs ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
add_test(NAME damage.compression
  COMMAND ${PROJECT_SOURCE_DIR}/scripts/damage-sweep --compression --cases 16 --jobs 4 --programs ${CMAKE_RUNTIME_OUTPUT_DIRECTORY})
set_tests_properties(damage.short damage.compression PROPERTIES LABELS "e2e;programs" TIMEOUT 900 COST 500 PROCESSORS 2)
dkv_runs(e2e distrikv distrikvd)
