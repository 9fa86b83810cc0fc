dkv_test(job_queue_test LABEL unit SOURCES job_names_test.cpp job_requests_test.cpp last_error_test.cpp queue_store.cpp taker_group_test.cpp USES dkv_queue dkv_topology)
