dkv_test(diagnosis_test LABEL unit SOURCES diagnosis_test.cpp finding_test.cpp USES dkv_diagnosis dkv_test_paths nlohmann_json::nlohmann_json)
