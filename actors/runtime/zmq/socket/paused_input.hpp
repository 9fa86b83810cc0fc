// Works around an assertion in libzmq 4.3 (`!_io_error`) that a client can reach.
//
// libzmq stops reading a connection while its receive queue is full. If epoll reports a reset during that
// pause, libzmq marks the connection as broken, but still decodes the bytes that it has read. Answering a
// heartbeat among them aborts the process.
//
// So paused_input.cpp wraps epoll_ctl and epoll_wait: libzmq's I/O threads learn of a reset only when they
// read the connection again. Calls from other threads are passed on unchanged.
#pragma once

namespace dkv::runtime {

/// Call it before the first libzmq context is created.
void defer_errors_of_paused_connections();

}  // namespace dkv::runtime
