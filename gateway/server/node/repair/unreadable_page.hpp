// LMDB reads its file through memory. A page that the disk cannot give arrives as SIGBUS, which by itself
// ends the process without a word.
#pragma once

namespace dkv {

/// From now on such a page of a data.mdb reads as zeros, which the store reports as damage, and goes to
/// report_failed_read(). A page of another file is tried for ten seconds. It then ends the process with
/// `code`, and a line on stderr that names the file. Any other SIGBUS does what it always does.
void handle_unreadable_pages(int code);

}  // namespace dkv
