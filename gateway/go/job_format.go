package distrikv

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
	"unicode/utf8"
)

// The keys of a queue are a released format, which nodes and all clients share.
const (
	maxQueueNameBytes = 400
	maxJobBytes       = 1 << 20
	maxJobDelay       = 50 * 365 * 24 * time.Hour
	jobIDBytes        = 12
	jobHashBytes      = 16
	// How long a queue remembers the name of a job that was added with an idempotency key. It outlasts that key.
	jobNameTTL = 15 * time.Minute
)

// The part of an error that X-Job-Error carries, before percent-encoding.
const maxErrorHeaderBytes = 1 << 10

var (
	jobPathPattern = regexp.MustCompile(`^(ready|later)/\d{16}-[0-9a-f]{24}$`)
	receiptPattern = regexp.MustCompile(`^([\w-]+)\.([rl])\.(\d{16}-([0-9a-f]{24}))\.(\d+-\d+)$`)
	lastJobTimeUs  atomic.Int64
)

// queueBase returns the prefix of a queue's keys: "shop/{mail}.queue/" for "shop/mail".
func queueBase(name string) (string, error) {
	last := strings.LastIndex(name, "/") + 1
	if len(name) > maxQueueNameBytes || last == len(name) || !utf8.ValidString(name) || hasControlBytes(name) || strings.ContainsAny(name, "{}") {
		return "", newError(ErrBadRequest, "a queue's name must be 1 to %d bytes of UTF-8, without braces, control characters or a final slash, not %.80q",
			maxQueueNameBytes, name)
	}
	return name[:last] + "{" + name[last:] + "}.queue/", nil
}

// newJobPath returns a job's key below the queue's prefix. The times of one process rise strictly, which keeps its jobs in order.
func newJobPath(delay time.Duration) (string, error) {
	var id [jobIDBytes]byte
	if _, err := rand.Read(id[:]); err != nil {
		return "", wrapError(ErrUnavailable, "cannot create a job's ID", err)
	}
	folder := "ready"
	if delay > 0 {
		folder = "later"
	}
	for {
		last := lastJobTimeUs.Load()
		if now := larger(time.Now().UnixMicro(), last+1); lastJobTimeUs.CompareAndSwap(last, now) {
			return fmt.Sprintf("%s/%016d-%x", folder, now+delay.Microseconds(), id), nil
		}
	}
}

// jobIDOf takes a job's key.
func jobIDOf(key string) string { return key[len(key)-hex.EncodedLen(jobIDBytes):] }

// jobNameKey returns where the path of an idempotent add is stored. The ordinal counts the adds of its batch.
func jobNameKey(add *Op, idempotencyKey string, ordinal int) string {
	hash := sha256.Sum256([]byte(fmt.Sprintf("%s\x00%d\x00%s", idempotencyKey, ordinal, add.value)))
	return add.key + "ids/" + hex.EncodeToString(hash[:jobHashBytes])
}

// parseReceipt returns the job's ID and queue, and the deletes that finish it. Only the first has a condition.
func parseReceipt(receipt string) (id, queueName string, deletes []Op, err error) {
	if parts := receiptPattern.FindStringSubmatch(receipt); parts != nil {
		queue, queueErr := base64.RawURLEncoding.DecodeString(parts[1])
		base, baseErr := queueBase(string(queue))
		version, versionErr := ParseVersion(parts[5])
		folder, name := "ready/", parts[3]
		if parts[2] == "l" {
			folder = "later/"
		}
		if queueErr == nil && baseErr == nil && versionErr == nil && !version.IsZero() {
			return parts[4], string(queue), []Op{OpDelete(base+"tries/"+name, IfVersion(version)), OpDelete(base + "holds/" + name), OpDelete(base + folder + name)}, nil
		}
	}
	return "", "", nil, newError(ErrBadRequest, "this text of %d bytes is not a job's receipt", len(receipt))
}
