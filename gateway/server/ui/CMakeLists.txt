# Below each prefix: where Debian puts them, and where `npm install --global` does.
find_file(DKV_CHART_JS NAMES chart.umd.min.js chart.min.js chart.umd.js
  PATH_SUFFIXES share/javascript/chart.js share/nodejs/chart.js/dist lib/node_modules/chart.js/dist
  DOC "The browser bundle of Chart.js 3 or 4")
if(NOT DKV_CHART_JS)
  message(FATAL_ERROR "Chart.js is missing. Install libjs-chart.js, or run `npm install --global chart.js@4`, "
    "or pass -DDKV_CHART_JS=/path/to/chart.min.js")
endif()
find_file(DKV_DIFF_JS NAMES diff.js PATH_SUFFIXES share/nodejs/diff/dist lib/node_modules/diff/dist
  DOC "The browser bundle of jsdiff 5 or newer")
if(NOT DKV_DIFF_JS)
  message(FATAL_ERROR "jsdiff is missing. Install node-diff, or run `npm install --global diff`, "
    "or pass -DDKV_DIFF_JS=/path/to/diff.js")
endif()

set(names index.html icon.svg style.css api.js bytes.js dialog.js dom.js format.js heartbeat.js login.js main.js poll.js
  positions.js route.js theme.js token.js
  cluster/activity.js cluster/charts.js cluster/commands.js cluster/nodes.js cluster/rates.js cluster/ring.js cluster/summary.js
  cluster/findings.js cluster/requests.js cluster/tables.js cluster/view.js
  keys/conflict.js keys/delete_prefix.js keys/difference.js keys/editor.js keys/file_lock.js keys/formats.js keys/list.js keys/live.js
  keys/queue_keys.js keys/store.js keys/usage.js keys/value_field.js keys/view.js leases/view.js
  queues/commands.js queues/counts.js queues/jobs.js queues/one_job.js queues/view.js)
list(TRANSFORM names PREPEND page/ OUTPUT_VARIABLE paths)
add_custom_command(OUTPUT files.cpp
  COMMAND ${CMAKE_COMMAND} -DOUTPUT=files.cpp -DPAGE=${CMAKE_CURRENT_SOURCE_DIR}/page "-DNAMES=${names}"
    -DCHART_JS=${DKV_CHART_JS} -DDIFF_JS=${DKV_DIFF_JS} -P ${CMAKE_CURRENT_SOURCE_DIR}/embed.cmake
  DEPENDS embed.cmake ${paths} ${DKV_CHART_JS} ${DKV_DIFF_JS}
  COMMENT "Embedding the dashboard" VERBATIM)
dkv_library(dkv_ui SOURCES ${CMAKE_CURRENT_BINARY_DIR}/files.cpp)
