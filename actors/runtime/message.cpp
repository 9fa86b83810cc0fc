#include "actors/runtime/message.hpp"

#include <array>
#include <string_view>
#include <tuple>

namespace dkv {

namespace {

const char* name_of(Role role) {
  static constexpr std::array kRoleNames{"router",  "member", "log",     "checkpoint", "keeper", "registrar",
                                         "watcher", "clock",  "steward", "client",     "world",  "reader",
                                         "quota",   "cutter"};
  static_assert(kRoleNames.size() == static_cast<std::size_t>(Role::cutter) + 1, "in the order of Role");
  return kRoleNames.at(static_cast<std::size_t>(role));
}

/// The name of the type without its namespaces. GCC and Clang end the signature with "Kind = dkv::Name]".
template <class Kind>
constexpr auto name_of_kind() {
  std::string_view signature = __PRETTY_FUNCTION__;
  signature.remove_prefix(signature.find_last_of(": ") + 1);
  std::array<char, 32> name{};
  for (std::size_t i = 0; signature[i] != ']' && i + 1 < name.size(); ++i) name[i] = signature[i];
  return name;
}
static_assert(std::string_view(name_of_kind<peer::ReplicaAck>().data()) == "ReplicaAck");

template <class... Kinds>
const char* name_of_alternative(const std::variant<Kinds...>& message) {
  static constexpr std::array kNames{name_of_kind<Kinds>()...};
  return kNames[message.index()].data();
}

}  // namespace

std::string to_string(const Address& address) {
  std::string text = "node " + std::to_string(address.node.value) + " " + name_of(address.role);
  if (address.shard != ShardId{}) text += " of shard " + std::to_string(address.shard.value);
  return text;
}

const char* name_of(const Message& message) { return name_of_alternative(message); }

// Each of a variant's own ways to fill it takes seconds to compile for so many kinds: one is enough.
Message::Message() = default;
Message::Message(ClientRequest&& request) noexcept
    : AnyMessage(std::in_place_type<ClientRequest>, std::move(request)) {}
Message::Message(ClientReply&& reply) noexcept
    : AnyMessage(std::in_place_type<ClientReply>, std::move(reply)) {}
Message::Message(const Message& other) : Message() {
  const auto copy = [this]<class Kind>(const Kind& kind) {
    DKV_ASSERT(std::is_copy_constructible_v<Kind>);
    if constexpr (std::is_copy_constructible_v<Kind>) set(Kind(kind));
  };
  std::visit(copy, static_cast<const AnyMessage&>(other));
}
Message::Message(Message&&) noexcept = default;
Message& Message::operator=(const Message& other) { return *this = Message(other); }
Message& Message::operator=(Message&& other) noexcept {
  if (this == &other) return *this;
  std::destroy_at(this);
  return *std::construct_at(this, std::move(other));
}
Message::~Message() = default;

template <class Kind>
void Message::set(Kind&& message) {
  emplace<Kind>(std::move(message));
}

/// Has set() compiled here for each of them.
template <class Variant>
struct SettersOf;
template <class... Kinds>
struct SettersOf<std::variant<Kinds...>> {
  static constexpr std::tuple<void (Message::*)(Kinds&&)...> kAll{&Message::set<Kinds>...};
};
template struct SettersOf<AnyMessage>;

}  // namespace dkv
