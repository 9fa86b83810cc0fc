package distrikv

import (
	"fmt"
	"strconv"
	"strings"
	"sync"
)

const newSessionToken = "new"

// A Session lets reads from replicas see its earlier writes and reads. Pass it to related calls with [InSession].
// The zero value is a new session. It is safe for concurrent use.
type Session struct {
	mu       sync.Mutex
	topology uint64
	seen     map[uint64]Version // by shard
}

// Merge adds what another session has seen. The token comes from its String method, possibly in another process.
func (s *Session) Merge(token string) error {
	if token == newSessionToken {
		return nil
	}
	topology, seen, ok := parseSession(token)
	if !ok {
		return newError(ErrBadRequest, "invalid session token %q", token)
	}
	s.merge(topology, seen)
	return nil
}

// merge keeps the map.
func (s *Session) merge(topology uint64, seen map[uint64]Version) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for shard, version := range s.seen {
		if !version.Before(seen[shard]) {
			seen[shard] = version
		}
	}
	s.topology, s.seen = larger(s.topology, topology), seen
}

func parseSession(token string) (topology uint64, seen map[uint64]Version, ok bool) {
	head, list, ok := strings.Cut(token, ";")
	topology, err := strconv.ParseUint(head, 10, 64)
	seen = map[uint64]Version{}
	for err == nil && list != "" {
		var item string
		var shard uint64
		item, list, _ = strings.Cut(list, ",")
		name, version, _ := strings.Cut(item, ":")
		if shard, err = strconv.ParseUint(name, 10, 64); err == nil {
			seen[shard], err = ParseVersion(version)
		}
	}
	return topology, seen, ok && err == nil
}

// String returns the session's token.
func (s *Session) String() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.seen == nil {
		return newSessionToken
	}
	var items []string
	for _, shard := range sortedKeys(s.seen) {
		items = append(items, fmt.Sprintf("%d:%v", shard, s.seen[shard]))
	}
	return fmt.Sprintf("%d;%s", s.topology, strings.Join(items, ","))
}
