# The tests that scripts/test runs through ctest without a build of the tests. A test's label is its stage.
# DISTRIKV_BIN names the folder of the programs for the stages clients and compatibility.
get_filename_component(root "${CMAKE_CURRENT_LIST_DIR}" DIRECTORY)
set(built "${root}/build/release/bin")
set(given "$ENV{DISTRIKV_BIN}")
if("${given}" STREQUAL "")
  set(given "${built}")
endif()

# python_test(STAGE NAME PROGRAMS ARGUMENT...): uses Debian's Python. Another one may be first in PATH, without the packages.
function(python_test stage name programs)
  add_test(${stage}.${name} /usr/bin/python3 ${ARGN})
  set_tests_properties(${stage}.${name} PROPERTIES LABELS ${stage} TIMEOUT 900 WORKING_DIRECTORY "${root}"
    FAIL_REGULAR_EXPRESSION "Ran 0 tests in [0-9.]+s\n\nOK\n"
    ENVIRONMENT "DKV_PROGRAMS=${programs};PYTHONPATH=gateway/python;PYTHONDONTWRITEBYTECODE=1")
endfunction()

python_test(clients alerts "${given}" tests/clients/alerts.py)
python_test(clients frameworks "${given}" tests/clients/frameworks.py)
python_test(clients go "${given}" tests/clients/go_module.py "${given}")
python_test(clients http "${given}" tests/clients/run.py "${given}")
python_test(clients kubernetes "${given}" tests/clients/kubernetes/run.py "${given}" Chart Install)
python_test(clients runners "${given}" tests/clients/test_runners.py)
python_test(clients tools "${given}" tests/clients/tools.py "${given}")
python_test(clients typescript "${given}" tests/clients/typescript/run.py)
python_test(clients workflows "${given}" tests/clients/workflows.py)

python_test(helm operations "${built}" tests/clients/kubernetes/run.py "${built}" Operations)

python_test(races conformance "${built}" -m unittest discover --verbose --start-directory tests/system --pattern conformance_races.py)
python_test(races threads "${built}" -m unittest discover --verbose --start-directory tests/system --pattern test_threads.py)

foreach(group Api Commands Libraries ThirdParty)
  python_test(compatibility ${group} "${given}" tests/compatibility/run.py ${group})
  set_tests_properties(compatibility.${group} PROPERTIES TIMEOUT 1800)
endforeach()

# A finding's input is left in the folder of the logs.
add_test(fuzz.decoders sh -c [["$0" "$1" 2>libfuzzer.log || { grep -vE '^#[0-9]+' libfuzzer.log | tail -n 200; exit 1; }]]
  "${root}/build/asan/bin/distrikv-fuzz" "${root}/tests/fuzz/corpus")
set_tests_properties(fuzz.decoders PROPERTIES LABELS fuzz TIMEOUT 1800 WORKING_DIRECTORY "${root}/build/test-logs")
