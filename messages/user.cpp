#include "messages/user.hpp"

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

}  // namespace dkv
