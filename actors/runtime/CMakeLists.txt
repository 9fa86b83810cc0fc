dkv_library(dkv_runtime
  SOURCES message.cpp measures.cpp posix_disk.cpp memory_disk.cpp tcp.cpp zmq_world.cpp zmq/socket/sockets.cpp zmq/awaited.cpp zmq/inbox.cpp
          zmq/socket/counted_message.cpp zmq/socket/outgoing_socket.cpp zmq/rpc/reply_budget.cpp zmq/rpc/rpc_door.cpp
          zmq/local_door.cpp zmq/peer/greeting.cpp zmq/peer/pieces.cpp zmq/peer/link.cpp zmq/peer/peer_admission.cpp zmq/peer/peer_port.cpp zmq/peer/event_port.cpp zmq/ports.cpp zmq/actor_thread.cpp
          zmq/call_scheduler.cpp zmq/doors.cpp zmq/rpc/rpc_port.cpp
          zmq/time_slice.cpp zmq/watch/watch_port.cpp
          zmq/socket/authenticator.cpp zmq/peer/dialer.cpp zmq/socket/port_guard.cpp zmq/watch/watch_guard.cpp node_usage.cpp
          zmq/rpc/range_deletes.cpp zmq/socket/paused_input.cpp disk_faults.cpp failed_reads.cpp
          copy_latency.cpp request_trace.cpp slow_log.cpp timed_disk.cpp traffic_sampler.cpp frame_pieces.cpp
  LINKS dkv_messages dkv_topology
  USES PkgConfig::zmq ${CMAKE_DL_LIBS})
