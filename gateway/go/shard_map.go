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
	// After this time, a routed call, a failure or a new connection makes the client read the topology again.
	shardMapAge = 10 * time.Second
	// Without a topology, this many slots stand for a shard, because shards mostly own long ranges.
	guessedSlots = slotCount / 8
	manyShards   = shardID(slotCount + 1)
	allShards    = ^shardID(0)
)

// A shardID is a shard's position in the topology, from 1. Those between manyShards and allShards are guesses.
type shardID uint16

// A shardMap finds the lane of a call. It only decides which calls wait for each other, and which node a call tries
// first, so it may be stale or empty.
type shardMap struct {
	owners     atomic.Pointer[[slotCount]shardID]
	primaries  atomic.Pointer[primaries]
	count      atomic.Int32 // zero without a topology
	freshUntil atomic.Pointer[time.Time]
	nextRead   atomic.Pointer[time.Time]
}

type primaries struct {
	version   uint64
	addresses map[shardID]string // of their HTTP ports
}

// tagOf returns the part of a key that decides its slot, or "" if the whole key does.
func tagOf(key string) string {
	_, rest, _ := strings.Cut(key, "{")
	if tag, _, isClosed := strings.Cut(rest, "}"); isClosed {
		return tag
	}
	return ""
}

// slotOf follows topology/slot_vectors.json. It takes a key that is not empty.
func slotOf(key string) int {
	if tag := tagOf(key); tag != "" {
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
	for i := range ops {
		op := &ops[i]
		if key = op.key; op.isPrefix || key == "" {
			l.shards = [2]shardID{manyShards, manyShards}
		} else {
			l.add(m.owner(slotOf(key)))
		}
		m.addLease(&l, op.options.lease)
		l.isWrite = l.isWrite || op.typ.isWrite
	}
	if l.shards[0] == manyShards && m.needsAll(ops) {
		l.shards = [2]shardID{allShards, allShards}
	}
	return l, key
}

// addLease ignores an empty ID.
func (m *shardMap) addLease(l *lane, id string) {
	if text, _, hasLease := strings.Cut(id, "-"); hasLease { // it begins with its slot
		slot, _ := strconv.ParseUint(text, 10, 16)
		l.add(m.owner(int(slot % slotCount)))
	}
}

// needsAll reports whether each shard has one of the keys. Unlike other wide batches, such ones fail together.
func (m *shardMap) needsAll(ops []Op) bool {
	count, needed := int(m.count.Load()), map[shardID]bool{}
	for i := 0; len(needed) < count && i < len(ops); i++ {
		if op := &ops[i]; !op.isPrefix && op.key != "" {
			needed[m.owner(slotOf(op.key))] = true
		}
	}
	return count > 0 && len(needed) == count
}

// homeOf returns the shard that runs an atomic batch: that of its first write, or else of its first operation.
func (m *shardMap) homeOf(ops []Op) shardID {
	first := ops[0]
	for i := 1; i < len(ops) && !first.typ.isWrite; i++ {
		if ops[i].typ.isWrite {
			first = ops[i]
		}
	}
	l, _ := m.laneOf(first)
	return l.shards[0]
}

func (m *shardMap) laneOfScan(prefix string) (l lane) {
	if l.isScan = tagOf(prefix) != ""; l.isScan {
		l.add(m.owner(slotOf(prefix)))
	}
	return l
}

// learn takes the body of /v1/topology, and ignores any other.
func (m *shardMap) learn(content []byte) {
	var topology struct {
		Version uint64
		Nodes   []struct{ Name, HTTP string }
		Shards  []struct {
			Primary string
			Slots   [][2]uint
		}
	}
	if json.Unmarshal(content, &topology) != nil || len(topology.Shards) == 0 {
		return
	}
	owners, until := new([slotCount]shardID), time.Now().Add(shardMapAge)
	addresses, learned := map[string]string{}, &primaries{topology.Version, map[shardID]string{}}
	for _, n := range topology.Nodes {
		addresses[n.Name] = strings.ToLower(n.HTTP)
	}
	for i, shard := range topology.Shards {
		learned.addresses[shardID(i+1)] = addresses[shard.Primary]
		for _, slots := range shard.Slots {
			for slot := slots[0]; slot <= slots[1] && slot < slotCount; slot++ {
				owners[slot] = shardID(i + 1)
			}
		}
	}
	if known := m.primaries.Load(); known == nil || known.version <= learned.version { // a node that is cut off still names itself
		m.primaries.Store(learned)
	}
	m.owners.Store(owners)
	m.count.Store(int32(len(topology.Shards)))
	m.freshUntil.Store(&until)
}

// primaryOf returns nil unless the shard's primary is known, and is one of several nodes of the client.
// It also does if connections are limited, because a wait may have that node's only one.
func (c *Client) primaryOf(shard shardID) *node {
	if shard == 0 || shard == manyShards || shard == allShards || c.limitsConnections() {
		return nil
	}
	known := c.shards.primaries.Load()
	if known == nil {
		if c.config.Transport != nil && c.nodes.areSeveral() { // the client's own reads the topology as it connects
			c.refreshShards()
		}
		return nil
	}
	n := c.nodes.oneOfSeveral(known.addresses[shard])
	if n != nil {
		c.refreshShards()
	}
	return n
}

// offersStream takes the body of /v1/topology.
func offersStream(content []byte) bool {
	var topology struct{ Stream bool }
	return json.Unmarshal(content, &topology) == nil && topology.Stream
}

// noteTopologyVersion takes the version that a node has reported.
func (c *Client) noteTopologyVersion(version uint64) {
	if known := c.shards.primaries.Load(); known == nil || known.version < version {
		c.readShards()
	}
}

// refreshShards reads the topology if the map is old.
func (c *Client) refreshShards() {
	if until := c.shards.freshUntil.Load(); until == nil || time.Until(*until) <= 0 {
		c.readShards()
	}
}

// readShards reads the topology in the background, but at most once a second.
func (c *Client) readShards() {
	due, soon := c.shards.nextRead.Load(), time.Now().Add(time.Second)
	if c.config.SkipClusterCheck || due != nil && time.Until(*due) > 0 || !c.shards.nextRead.CompareAndSwap(due, &soon) {
		return
	}
	go func() {
		n, token := c.nodes.next(time.Now(), nil, nil)
		c.shards.learn(c.nodes.ask(n, topologyPath, token).content)
	}()
}
