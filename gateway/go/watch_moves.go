package distrikv

const (
	movesPerRound        = 3
	healthyHeartbeats    = 10
	firstRetryHeartbeats = 64
)

// watchMoves decides when a watch leaves a node that cannot reach the shards.
// The rules are explained in gateway/client/watches/watch_moves.hpp.
type watchMoves struct {
	healthy, unhealthy int // heartbeats
	retries            int
	moves, fewest      int // of this round
	accepted           int
}

// shouldLeave takes the number of unreachable names in each heartbeat.
func (m *watchMoves) shouldLeave(unreachable int) bool {
	if unreachable == 0 {
		if m.healthy++; m.healthy == healthyHeartbeats {
			*m = watchMoves{}
		}
		return false
	}
	m.healthy = 0
	if m.unhealthy++; m.unhealthy == firstRetryHeartbeats<<m.retries {
		m.retries++
		m.accepted = 0
	}
	if unreachable > m.accepted {
		if m.moves == 0 || unreachable < m.fewest {
			m.fewest = unreachable
		}
		if m.moves++; m.moves > movesPerRound {
			m.accepted, m.moves = m.fewest, 0
		}
	}
	return unreachable > m.accepted
}
