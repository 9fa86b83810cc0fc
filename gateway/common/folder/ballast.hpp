// Disk space that a node holds for the case that another program fills the disk. Deletes need a little space
// before they free any, and the reserve only restrains the node's own writes.
#pragma once

namespace dkv {

/// Allocates the ballast past the end of the open file `descriptor` while the disk has room, and frees it
/// when the disk is nearly out of space. The file's contents stay. Does nothing without support for
/// fallocate().
void adjust_ballast(int descriptor);

}  // namespace dkv
