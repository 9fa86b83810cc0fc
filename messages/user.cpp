#include "messages/user.hpp"

#include "messages/codec/pack_operation.hpp"
#include "messages/codec/pack_user.hpp"
#include "messages/limits.hpp"

namespace dkv {

std::string_view name_of(UserRole role) {
  return role == UserRole::admin ? "admin" : role == UserRole::monitor ? "monitor" : "user";
}

std::optional<UserRole> parse_role(std::string_view name) {
  for (const UserRole role : {UserRole::user, UserRole::monitor, UserRole::admin}) {
    if (name_of(role) == name) return role;
  }
  return std::nullopt;
}

std::string_view name_of(Access access) { return access == Access::write ? "write" : "read"; }

void pack_user(Packer& out, const User& user) {
  out.array(5).text(user.name).uint(static_cast<std::uint64_t>(user.role)).array(user.grants.size());
  for (const Grant& grant : user.grants)
    out.array(2).bytes(grant.prefix).uint(static_cast<std::uint64_t>(grant.access));
  out.bytes(user.token_hash).text(user.public_key);
}

User unpack_user(Unpacker& in) {
  User user;
  in.array(5);
  user.name = in.bytes(kMaxWireNameBytes);
  user.role = static_cast<UserRole>(in.uint(static_cast<std::uint64_t>(UserRole::admin)));
  const std::size_t grants = in.array();
  if (grants > kMaxGrants) in.fail();
  for (std::size_t i = 0; i < grants && in.ok(); ++i) {
    Grant& grant = user.grants.emplace_back();
    in.array(2);
    grant.prefix = in.bytes(kMaxKeyBytes);
    grant.access = static_cast<Access>(in.uint(static_cast<std::uint64_t>(Access::write)));
  }
  user.token_hash = in.bytes(kTokenHashBytes);
  user.public_key = in.bytes(kCurveKeyBytes);
  return user;
}

}  // namespace dkv
