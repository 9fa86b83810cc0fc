package distrikv

import (
	"encoding/json"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	slotCount = 16384
	// After this time, a failure or a new connection makes the client read the topology again.
	shardMapAge = 10 * time.Second
)

// A shardMap finds the shard of a key. It only decides which calls wait for each other, so it may be stale or empty.
type shardMap struct {
	maxCalls int
	ranges   atomic.Pointer[[]slotRange] // in order

	mu         sync.Mutex // guards the rest
	byName     map[string]*shard
	freshUntil time.Time
}

type slotRange struct {
	last  int
	shard *shard
}

// slotOf follows topology/slot_vectors.json. It takes a key that is not empty.
func slotOf(key string) int {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, isClosed := strings.Cut(rest, "}"); isClosed && tag != "" {
		key = tag
	}
	return int(xxh3(key[:smaller(len(key), maxHashedBytes)]) % slotCount)
}

// find returns nil if the key is empty, or its shard is unknown.
func (m *shardMap) find(key string) *shard {
	known := m.ranges.Load()
	if known == nil || key == "" {
		return nil
	}
	ranges, slot := *known, slotOf(key)
	if i := sort.Search(len(ranges), func(i int) bool { return ranges[i].last >= slot }); i < len(ranges) {
		return ranges[i].shard
	}
	return nil
}

// keyOf returns a key that stands for all the operations, or "" if they may need several shards.
func (m *shardMap) keyOf(ops []Op) (key string) {
	var first *shard
	for i := range ops {
		if i == 0 {
			key, first = ops[i].key, m.find(ops[i].key)
		}
		if ops[i].isPrefix || first == nil || m.find(ops[i].key) != first {
			return ""
		}
	}
	return key
}

// learn takes the body of /v1/topology, and ignores any other.
func (m *shardMap) learn(content []byte) {
	var topology struct {
		Shards []struct {
			Name  string
			Slots [][2]int
		}
	}
	if json.Unmarshal(content, &topology) != nil || len(topology.Shards) == 0 {
		return
	}
	turns := m.maxCalls
	if len(topology.Shards) > 1 {
		turns -= turns / 4 // for the others, until this one is known to have stalled
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	var ranges []slotRange
	byName := map[string]*shard{}
	for _, described := range topology.Shards {
		s := m.byName[described.Name]
		if s == nil {
			s = &shard{name: described.Name, transfers: callQueue{capacity: transferWindowBytes}}
		}
		s.queue.resize(turns)
		byName[s.name] = s
		for _, slots := range described.Slots {
			ranges = append(ranges, slotRange{slots[1], s})
		}
	}
	sort.Slice(ranges, func(i, j int) bool { return ranges[i].last < ranges[j].last })
	m.ranges.Store(&ranges)
	m.byName, m.freshUntil = byName, time.Now().Add(shardMapAge)
}

// claimRefresh returns true if the map is old, but only to one caller a second.
func (m *shardMap) claimRefresh() bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	isOld := time.Now().After(m.freshUntil)
	if isOld {
		m.freshUntil = time.Now().Add(time.Second)
	}
	return isOld
}

// refreshShards reads the topology in the background, if the map is old.
func (c *Client) refreshShards() {
	if c.config.SkipClusterCheck || !c.shards.claimRefresh() {
		return
	}
	go func() {
		n, token := c.nodes.next(time.Now(), nil)
		if a := c.nodes.ask(n, topologyPath, token); a.err == nil {
			c.shards.learn(a.content)
		}
	}()
}
