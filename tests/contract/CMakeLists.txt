if(DKV_SANITIZE)
  return()
endif()
dkv_program(contract_driver SOURCES drivers/driver.cpp USES dkv_client nlohmann_json::nlohmann_json)
target_compile_options(contract_driver PRIVATE ${plain_options})
dkv_runs(e2e distrikv distrikvd contract_driver)

foreach(client threads asyncio cpp go ts ts-node)
  foreach(part ci rest)
    add_test(NAME contract.${client}.${part} COMMAND /usr/bin/python3 ${CMAKE_CURRENT_SOURCE_DIR}/run.py --client ${client} --part ${part})
    set_tests_properties(contract.${client}.${part} PROPERTIES LABELS e2e TIMEOUT 900 COST 500
      ENVIRONMENT "DKV_PROGRAMS=${CMAKE_RUNTIME_OUTPUT_DIRECTORY};PYTHONDONTWRITEBYTECODE=1")
  endforeach()
endforeach()
