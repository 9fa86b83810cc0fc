#include "gateway/server/http/kv/prefix_listing.hpp"

#include "gateway/common/json/scan_page.hpp"
#include "gateway/server/http/kv/scan.hpp"
#include "messages/rpc.hpp"

namespace dkv::http {

namespace {
/// The event loop renders so many bytes of records in about 0.1 ms.
constexpr std::size_t kMaxInlineListingBytes = std::size_t{2} << 10;

struct ListingJson {
  std::string text;
  Reservation room{};
};
}  // namespace

bool PrefixListing::is_slow_to_answer(bool keys_only) const {
  return items_.size() > kMaxInlineListingBytes && !forms_.at(keys_only ? 1 : 0).is_rendered;
}

Answer PrefixListing::answer(bool keys_only) {
  Form& form = forms_.at(keys_only ? 1 : 0);
  std::call_once(form.once, [&] {
    form.answer = render(keys_only);
    form.is_rendered = true;
  });
  const Answer& first = form.answer;
  Answer copy{first.status, first.content_type, first.body, first.headers};
  copy.shared_body = first.shared_body;
  return copy;
}

Answer PrefixListing::render(bool keys_only) const {
  auto items = rpc::decode_items(items_);
  if (!items) return answer_to(Error{Errc::internal, items.error().message});
  ScanResult page;
  page.items = std::move(*items);
  const auto json = std::make_shared<ListingJson>(ListingJson{page_json(page, keys_only)});
  if (json->text.size() > kSmallBytes) budget_.count(json->room, room_->sender(), json->text.size());
  Answer answer = json_answer({});
  answer.shared_body = {json, &json->text};
  return answer;
}

}  // namespace dkv::http
