package distrikv

import (
	"math"
	"time"
)

// A node ends an upload unless all of it, or uploadWindowBytes, arrive in each window. If too many share a slow link,
// they all fail. So the client starts only as many as the link carries in a third of a window.
const (
	uploadWindow      = 10 * time.Second
	uploadWindowBytes = slowestUpload * int(uploadWindow/time.Second)
	minUploadCapacity = 2 << 20 // suits 5 Mbit/s
	// A smaller body may pass a rate limiter in one burst, so it says nothing about the link.
	minMeasuredUpload = 128 << 10
)

// uploadWeight is zero for a body that is too small to queue.
func uploadWeight(bytes int) int {
	if bytes <= minUploadCapacity/defaultMaxCalls {
		return 0
	}
	return smaller(bytes, uploadWindowBytes)
}

// uploadCapacity takes a successful upload. The link is at least as fast as that was.
func uploadCapacity(bytes int, took time.Duration) int {
	carried := int64(bytes) * int64(uploadWindow/3) / int64(larger(took, 1))
	return int(larger(minUploadCapacity, smaller(carried, math.MaxInt32/2)))
}
