#include "tests/bench/engine/round_trip.hpp"

#include <cstdio>
#include <random>
#include <zmq.hpp>

#include "gateway/client/client.hpp"

namespace dkv::bench {

namespace {

constexpr int kEchoTimeoutMs = 10'000;

/// `fetch` takes a key and returns the length of its value. The first call connects and is not measured.
template <class Fetch>
Result<Outcome> measure_round_trips(const KeySpace& space, double seconds, Fetch fetch) {
  Random random(std::random_device{}());
  std::string key(kKeyBytes, '\0');
  const auto round_trip = [&]() -> Result<void> {
    write_key(key.data(), random.below(space.keys));
    const Result<std::size_t> bytes = fetch(key);
    if (!bytes) return bytes.error();
    if (*bytes != space.value_bytes) return Error{Errc::corrupt, "a value has the wrong length"};
    return {};
  };
  if (auto first = round_trip(); !first) return first.error();
  return measure_batches(1, seconds, round_trip);
}

}  // namespace

Result<Outcome> run_gets(const std::string& endpoint, const KeySpace& space, double seconds) {
  Client client({.seeds = {endpoint}});
  return measure_round_trips(space, seconds, [&](const std::string& key) -> Result<std::size_t> {
    const auto found = client.get(key);
    if (!found) return found.error();
    return found->value.size();
  });
}

Result<Outcome> run_echo(const std::string& endpoint, const KeySpace& space, double seconds) {
  try {
    zmq::context_t context;
    zmq::socket_t socket(context, zmq::socket_type::dealer);
    socket.set(zmq::sockopt::linger, 0);
    socket.set(zmq::sockopt::rcvtimeo, kEchoTimeoutMs);
    socket.connect("tcp://" + endpoint);
    zmq::message_t reply;
    return measure_round_trips(space, seconds, [&](const std::string& key) -> Result<std::size_t> {
      if (!socket.send(zmq::buffer(key)) || !socket.recv(reply))
        return Error{Errc::unavailable, "no reply from " + endpoint};
      return reply.size();
    });
  } catch (const zmq::error_t& error) {
    return Error{Errc::unavailable, endpoint + ": " + error.what()};
  }
}

Error serve_echo(const std::string& endpoint, std::size_t value_bytes) {
  try {
    zmq::context_t context;
    zmq::socket_t socket(context, zmq::socket_type::router);
    socket.bind("tcp://" + endpoint);
    std::puts("listening");
    std::fflush(stdout);
    const std::string value(value_bytes, 'v');
    zmq::message_t sender;
    zmq::message_t request;
    while (socket.recv(sender) && socket.recv(request)) {
      socket.send(sender, zmq::send_flags::sndmore);
      socket.send(zmq::buffer(value));
    }
    return {Errc::unavailable, "cannot receive on " + endpoint};
  } catch (const zmq::error_t& error) {
    return {Errc::unavailable, endpoint + ": " + error.what()};
  }
}

}  // namespace dkv::bench
