// What the tests of the API's subjects share.
#pragma once

#include <nlohmann/json.hpp>

#include "tests/gateway/server/http/fixture.hpp"

namespace dkv::testing {

class Api : public ServerTest {
 protected:
  const std::string key = key_of_shard("delhi");
  const std::string path = "/v1/kv/" + key;
  const std::string foreign = key_of_shard("mumbai");
  const std::string redirected = "/v1/kv/" + foreign + "?forward=false";

  static std::string code_of(const Response& response) {
    return nlohmann::json::parse(response.body).at("error").at("code");
  }
};

}  // namespace dkv::testing
