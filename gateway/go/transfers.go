package distrikv

import (
	"math"
	"time"
)

// A node may end a transfer unless all of it, or transferWindowBytes, arrive in each window. If too many share a slow link,
// they all fail. So the client starts only as many as the link carries in a third of a window.
const (
	transferWindow      = 10 * time.Second
	transferWindowBytes = slowestUpload * int(transferWindow/time.Second)
	minTransferCapacity = 2 << 20                 // suits 5 Mbit/s
	spareTransfers      = 2 * transferWindowBytes // for other shards, if a dead one holds the rest
	// A smaller body may pass a rate limiter in one burst, so it says nothing about the link.
	minMeasuredUpload = 128 << 10
)

// transferWeight is zero for a body that is too small to queue.
func transferWeight(bytes int) int {
	if bytes <= minTransferCapacity/defaultMaxCalls {
		return 0
	}
	return smaller(bytes, transferWindowBytes)
}

// transferCapacity takes a successful upload. The link is at least as fast as that was.
func transferCapacity(bytes int, took time.Duration) int {
	carried := int64(bytes) * int64(transferWindow/3) / int64(larger(took, 1))
	return spareTransfers + int(larger(minTransferCapacity, smaller(carried, math.MaxInt32/2)))
}
