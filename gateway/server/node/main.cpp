#include "gateway/server/node/daemon.hpp"

int main(int argc, char** argv) { return dkv::run_daemon(argc, argv); }
