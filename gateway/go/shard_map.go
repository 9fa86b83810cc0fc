package distrikv

import (
	"encoding/json"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const (
	slotCount = 16384
	// After this time, a failure or a new connection makes the client read the topology again.
	shardMapAge = 10 * time.Second
	// Without a topology, this many slots stand for a shard, because shards mostly own long ranges.
	guessedSlots = slotCount / 8
	manyShards   = shardID(slotCount + 1)
)

// A shardID is a shard's position in the topology, from 1. Those above manyShards are guesses.
type shardID uint16

// A shardMap finds the lane of a call. It only decides which calls wait for each other, so it may be stale or empty.
type shardMap struct {
	owners     atomic.Pointer[[slotCount]shardID]
	hasSeveral atomic.Bool
	freshUntil atomic.Pointer[time.Time]
}

// slotOf follows topology/slot_vectors.json. It takes a key that is not empty.
func slotOf(key string) int {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, isClosed := strings.Cut(rest, "}"); isClosed && tag != "" {
		key = tag
	}
	return int(xxh3(key[:smaller(len(key), maxHashedBytes)]) % slotCount)
}

func (m *shardMap) owner(slot int) shardID {
	if owners := m.owners.Load(); owners != nil {
		return owners[slot]
	}
	return manyShards + 1 + shardID(slot/guessedSlots)
}

// laneOf also returns one of the keys.
func (m *shardMap) laneOf(ops ...Op) (l lane, key string) {
	for _, op := range ops {
		if key = op.key; op.isPrefix || key == "" {
			l.shards = [2]shardID{manyShards, manyShards}
		} else {
			l.add(m.owner(slotOf(key)))
		}
		if text, _, hasLease := strings.Cut(op.options.lease, "-"); hasLease { // its ID begins with its slot
			slot, _ := strconv.ParseUint(text, 10, 16)
			l.add(m.owner(int(slot % slotCount)))
		}
		l.isWrite = l.isWrite || op.typ.isWrite
	}
	return l, key
}

// learn takes the body of /v1/topology, and ignores any other.
func (m *shardMap) learn(content []byte) {
	var topology struct{ Shards []struct{ Slots [][2]uint } }
	if json.Unmarshal(content, &topology) != nil || len(topology.Shards) == 0 {
		return
	}
	owners, until := new([slotCount]shardID), time.Now().Add(shardMapAge)
	for i, shard := range topology.Shards {
		for _, slots := range shard.Slots {
			for slot := slots[0]; slot <= slots[1] && slot < slotCount; slot++ {
				owners[slot] = shardID(i + 1)
			}
		}
	}
	m.owners.Store(owners)
	m.hasSeveral.Store(len(topology.Shards) > 1)
	m.freshUntil.Store(&until)
}

// refreshShards reads the topology in the background if the map is old, but at most once a second.
func (c *Client) refreshShards() {
	until, soon := c.shards.freshUntil.Load(), time.Now().Add(time.Second)
	if c.config.SkipClusterCheck || until != nil && time.Now().Before(*until) || !c.shards.freshUntil.CompareAndSwap(until, &soon) {
		return
	}
	go func() {
		n, token := c.nodes.next(time.Now(), nil)
		c.shards.learn(c.nodes.ask(n, topologyPath, token).content)
	}()
}
