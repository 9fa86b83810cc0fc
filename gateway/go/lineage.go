package distrikv

import (
	"errors"
	"strings"
	"sync"
	"time"
)

// These are explained in topology/lineage.cpp.
const (
	registerRestartGap = 500_000
	raiseGap           = 100_000_000
	firstRaisedVersion = 1_577_836_800_000_000
	restartStep        = 1_000_000
	raisedRestartSlack = 1_000
)

var (
	errForeign   = errors.New("the node belongs to another cluster")
	errOtherSite = errors.New("the node belongs to another cluster, a copy of this client's")
	errNotJoined = errors.New("the node has not joined this client's cluster")
	errStarting  = errors.New("the node is starting, and has not joined a cluster yet")
)

// A lineage is the part of a topology that identifies its cluster. Clusters that started from the same topology file
// have the same ID, and differ in their keepers' folders. A start with --new-hosts changes only the site.
type lineage struct {
	ID      string
	Site    string
	Version uint64
	Nodes   []struct{ HTTP string }
	Folders []keeperFolder `json:"keeper_folders"`
}

type keeperFolder struct {
	ID    string
	Since uint64 // the version that made it a keeper's
}

// A knownCluster holds the newest lineage of the cluster that the client first reached.
type knownCluster struct {
	mu             sync.Mutex // guards the rest
	newest         lineage
	otherSiteSince time.Time // zero once a member has answered again
}

// admit returns an error unless the node, which reports this lineage, is a member.
func (k *knownCluster) admit(reported lineage, n *node, nodes *nodeSet) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	if err := k.newest.checkMember(reported); err != nil {
		return err
	}
	isOtherSite := k.newest.ID != "" && reported.Site != k.newest.Site
	if isOtherSite && !k.hasMovedLocked(n, nodes) {
		return errOtherSite
	}
	if k.otherSiteSince = (time.Time{}); isOtherSite || reported.Version > k.newest.Version {
		k.newest = reported
	}
	return nil
}

// hasMovedLocked tells a cluster with new addresses from a copy: no node of the old site answers any longer.
// If the other site has taken over a member's own address, the client must be able to ask all the other members.
func (k *knownCluster) hasMovedLocked(reporting *node, nodes *nodeSet) bool {
	if k.otherSiteSince.IsZero() {
		k.otherSiteSince = time.Now()
	}
	isReused, asksAll := false, true
	for _, member := range k.newest.Nodes {
		address := strings.ToLower(member.HTTP)
		isReused = isReused || address == reporting.address
		asksAll = asksAll && (address == reporting.address || nodes.oneOfSeveral(address) != nil)
	}
	nodes.probeAll() // a node of another site fails its probe
	return (asksAll || !isReused) && !nodes.hasOtherThan(nil) && time.Since(k.otherSiteSince) >= probeInterval
}

// checkMember follows membership_of in topology/lineage.cpp, but refuses a starting node even if it is the first one.
// A connection is checked only once, so the client would not learn the folders later.
func (l lineage) checkMember(other lineage) error {
	switch {
	case l.ID != "" && other.ID != l.ID:
		return errForeign
	case len(other.Folders) == 0:
		return errStarting
	case l.ID == "" || l.sharesFolderWith(other):
		return nil
	case other.reachesBackTo(l) || l.reachesBackTo(other):
		return errForeign
	case other.Version <= l.Version:
		return errNotJoined
	}
	return nil
}

func (l lineage) sharesFolderWith(other lineage) bool {
	for _, ours := range l.Folders {
		for _, theirs := range other.Folders {
			if ours.ID == theirs.ID {
				return true
			}
		}
	}
	return false
}

// reachesBackTo reports whether l has a folder that older would also have if both were of one cluster.
func (l lineage) reachesBackTo(older lineage) bool {
	if l.Version < older.Version || mayBeRestart(older.Version, l.Version-older.Version) {
		return false
	}
	for _, folder := range l.Folders {
		if folder.Since <= older.Version {
			return true
		}
	}
	return false
}

func mayBeRestart(olderVersion, gap uint64) bool {
	isNearStep := (gap+raisedRestartSlack)%restartStep <= 2*raisedRestartSlack
	return gap >= registerRestartGap && gap < raiseGap && (olderVersion < firstRaisedVersion || isNearStep)
}
