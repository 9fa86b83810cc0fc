package distrikv

// A lane holds the calls that need the same shards in the same way, and so succeed or fail together.
// Each limit of the client leaves capacity for other lanes. The zero lane is that of scans without a tag.
type lane struct {
	shards      [2]shardID // a leased write also needs the lease's
	isWrite     bool       // a shard may refuse writes, and still serve reads
	fromReplica bool
	isScan      bool // of one tag; it may take much longer than the other calls of its shard
	isRepeat    bool // only in the queue of requests, where a call must not wait for its own first attempt
}

// add puts all calls that need more than two shards together, which bounds the number of lanes.
func (l *lane) add(s shardID) {
	for i, known := range l.shards {
		if known == 0 || known == s {
			l.shards[i] = s
			return
		}
	}
	l.shards = [2]shardID{manyShards, manyShards}
}

// isMixed reports whether the lane's calls need different shards or times, so that the failure of one says nothing about the next.
func (l lane) isMixed() bool { return l.shards[0] == 0 || l.shards[0] == manyShards || l.isScan }
