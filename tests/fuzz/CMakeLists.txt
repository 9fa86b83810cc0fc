# libFuzzer drives what GCC has instrumented: it is an archive of LLVM's run-time library, of any version.
if(NOT DKV_LIBFUZZER)
  file(GLOB found /usr/lib/llvm-*/lib/clang/*/lib/linux/libclang_rt.fuzzer_no_main-${CMAKE_SYSTEM_PROCESSOR}.a
                  /usr/lib/clang/*/lib/linux/libclang_rt.fuzzer_no_main-${CMAKE_SYSTEM_PROCESSOR}.a)
  if(NOT found)
    message(FATAL_ERROR "There is no libFuzzer, which tests/fuzz needs. Debian has it in the package libclang-rt-dev "
      "(scripts/install-dependencies --tests installs it); elsewhere say -DDKV_LIBFUZZER=/path/to/libclang_rt.fuzzer_no_main-….a")
  endif()
  list(SORT found COMPARE NATURAL)
  list(GET found -1 DKV_LIBFUZZER)
endif()

# The decoders, compiled once more, with coverage: in the libraries it would make the simulations of the same build
# a quarter to a half slower. Joined as far as the names of their anonymous namespaces allow.
set(decoders)
function(decoders GROUP)
  set_source_files_properties(${ARGN} PROPERTIES UNITY_GROUP ${GROUP})
  set(decoders ${decoders} ${ARGN} PARENT_SCOPE)
endfunction()
foreach(library dkv_messages dkv_topology dkv_text)
  get_target_property(sources ${library} SOURCES)
  get_target_property(folder ${library} SOURCE_DIR)
  list(TRANSFORM sources PREPEND ${folder}/ REGEX "^[^/]") # those of other folders are absolute
  decoders(${library} ${sources})
endforeach()
set(http ${PROJECT_SOURCE_DIR}/gateway/server/http)
set(json ${PROJECT_SOURCE_DIR}/gateway/common/json)
set(queue ${PROJECT_SOURCE_DIR}/gateway/common/queue)
set(actors ${PROJECT_SOURCE_DIR}/actors)
decoders(head ${http}/protocol/head.cpp ${http}/protocol/target.cpp)
decoders(stream ${http}/protocol/websocket.cpp ${http}/server/input_buffer.cpp ${http}/server/call_stream/call_reader.cpp)
decoders(checksums ${http}/protocol/checksums.cpp)
decoders(http ${http}/protocol/conditions.cpp ${http}/kv/scan.cpp
  ${queue}/job_names.cpp ${queue}/job_requests.cpp ${queue}/last_error.cpp ${json}/batch_jobs.cpp
  ${json}/batch.cpp ${json}/json.cpp ${json}/json_fields.cpp ${json}/json_writer.cpp ${json}/scan_page.cpp)
decoders(shard ${actors}/log/log_segment.cpp ${actors}/store/lmdb/format/store_format.cpp ${actors}/store/lmdb/compression/dictionary.cpp ${actors}/runtime/memory_disk.cpp ${actors}/flow/budget.cpp)
decoders(keeper ${actors}/keeper/keeper_file.cpp)
decoders(targets target.cpp messages.cpp http.cpp disk.cpp)

dkv_library(dkv_fuzz_targets SOURCES ${decoders}
  USES PkgConfig::fmt PkgConfig::zstd PkgConfig::unistring PkgConfig::openssl PkgConfig::simdjson PkgConfig::zmq PkgConfig::xxhash PkgConfig::tomlplusplus nlohmann_json::nlohmann_json)
set_target_properties(dkv_fuzz_targets PROPERTIES UNITY_BUILD_MODE GROUP)
# Input that nobody looks at after it was refused is what all of this is about.
target_compile_options(dkv_fuzz_targets PRIVATE -fsanitize-coverage=trace-pc,trace-cmp -Wno-unused-result)

dkv_program(distrikv-fuzz SOURCES main.cpp coverage.cpp USES dkv_fuzz_targets ${DKV_LIBFUZZER})
# coverage.cpp is called at every branch. libFuzzer's own function of that name only says that it is of no use.
set_source_files_properties(coverage.cpp PROPERTIES COMPILE_OPTIONS "-O2;-fno-sanitize=all")
target_link_options(distrikv-fuzz PRIVATE -Wl,--wrap=__sanitizer_cov_trace_pc)
