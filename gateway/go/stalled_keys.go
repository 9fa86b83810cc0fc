package distrikv

import "sync"

// stalledKeys are the keys whose calls stay out of batches: one has failed in a batch, and none has had an answer since.
// A transaction locks a key for as long as its home is down, and each batch with that key would wait for it.
type stalledKeys struct {
	mu     sync.Mutex               // guards byLane
	byLane map[lane]map[string]bool // a batch's worth for each, so that a dead shard's keys displace no others
}

func (s *stalledKeys) has(l lane, key string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.byLane[l][key]
}

func (s *stalledKeys) add(l lane, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byLane[l] == nil {
		s.byLane[l] = map[string]bool{}
	}
	keys := s.byLane[l]
	for other := range keys {
		if len(keys) < maxSharedCalls {
			break
		}
		delete(keys, other)
	}
	keys[key] = true
}

func (s *stalledKeys) remove(l lane, key string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.byLane[l], key)
}
