dkv_test(recovery_plan_test LABEL unit SOURCES recovery_plan_test.cpp USES dkv_recover)
