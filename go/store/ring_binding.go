package store

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
)

const (
	foreignRingCode = "store.foreign"
	agentBehindCode = "store.ahead"
)

// agentRing is the ring of an agent, as GET /v1/cluster reports it.
type agentRing struct {
	// ClusterID is empty while the agent has no ring.
	ClusterID string
	// Generation is the number of recoveries. Each gives the ring a new ID.
	Generation int64
	Epoch      int64
}

// A ringBinding binds a store to one ring. Under another, cleanup would hand its rows over to a keyspace
// that happens to have the same label. An earlier epoch of its own ring may assign them to nodes that no
// longer have them.
type ringBinding struct {
	local       *localRows
	fetchHostID func(context.Context) (string, error)
	// aheadAt is the highest epoch that the store has followed while its agent is at an earlier one, and otherwise 0.
	aheadAt atomic.Int64

	mutex                       sync.Mutex
	checkedClusterID            string
	savedClusterID, savedHostID string
	// highestEpoch is the highest epoch of the checked ring that the store has followed.
	highestEpoch, savedEpoch int64
	rejection                error
}

// check returns the AgentError "store.foreign" if the storage belongs to another ring. After that every
// check does, because tasks of the other ring may still be running. It returns "store.ahead" until the
// agent has reached the store's highest epoch.
func (b *ringBinding) check(ctx context.Context, ring agentRing) error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.rejection != nil || ring.ClusterID == "" {
		return b.rejection
	}
	if ring.ClusterID != b.checkedClusterID {
		if err := b.enterRing(ctx, ring); err != nil {
			return err
		}
	}
	if ring.Epoch < b.highestEpoch {
		b.aheadAt.Store(b.highestEpoch)
		return newAgentBehindError(ring.Epoch, b.highestEpoch)
	}
	b.aheadAt.Store(0)
	b.highestEpoch = ring.Epoch
	return nil
}

func (b *ringBinding) enterRing(ctx context.Context, ring agentRing) error {
	rings, err := b.local.list(ctx, ringSet)
	if err != nil {
		return err
	}
	var own []string
	var highestEpoch int64
	for _, each := range rings {
		own = append(own, each.Key)
		if each.Key == ring.ClusterID {
			if highestEpoch, err = strconv.ParseInt(each.Version, 10, 64); err != nil {
				return err
			}
		}
	}
	isOwn := len(own) == 0 || slices.Contains(own, ring.ClusterID)
	if !isOwn && ring.Generation > 0 {
		isOwn, err = b.hasServedAgent(ctx)
	}
	if err != nil {
		return err
	}
	if isOwn {
		b.checkedClusterID, b.highestEpoch = ring.ClusterID, highestEpoch
		return nil
	}
	keyspaces, err := b.local.listNames(ctx, keyspaceSet)
	if err != nil {
		return err
	}
	b.rejection = newForeignRingError(ring.ClusterID, own, keyspaces)
	return b.rejection
}

// reset lets the next check decide again.
func (b *ringBinding) reset() {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	b.rejection = nil
}

// save durably adopts the ring and epoch that were checked last. The agent must have accepted the store's ID
// first, so that a store that is started beside the wrong agent is not bound by that mistake.
func (b *ringBinding) save(ctx context.Context, hostID string) error {
	b.mutex.Lock()
	defer b.mutex.Unlock()
	if b.savedHostID == hostID && b.savedClusterID == b.checkedClusterID && b.savedEpoch == b.highestEpoch {
		return nil
	}
	if err := b.local.add(ctx, hostSet, hostID, "0"); err != nil {
		return err
	}
	// An epoch is stored as a version, so a later one must sort later.
	if err := b.local.add(ctx, ringSet, b.checkedClusterID, fmt.Sprintf("%020d", b.highestEpoch)); err != nil {
		return err
	}
	b.savedHostID, b.savedClusterID, b.savedEpoch = hostID, b.checkedClusterID, b.highestEpoch
	return nil
}

// hasServedAgent recognizes a recovered ring. An agent keeps its host ID in a recovery, and loses it with
// its directory.
func (b *ringBinding) hasServedAgent(ctx context.Context) (bool, error) {
	hostIDs, listErr := b.local.listNames(ctx, hostSet)
	hostID, err := b.fetchHostID(ctx)
	return slices.Contains(hostIDs, hostID), cmp.Or(listErr, err)
}

func newAgentBehindError(epoch, highestEpoch int64) error {
	return &AgentError{
		Code: agentBehindCode,
		Message: fmt.Sprintf("The store has served epoch %d, but the agent is at epoch %d. The store serves and deletes nothing until the agent has caught up.",
			highestEpoch, epoch),
		Next: "If the agents were restored from a backup, stop the stores before you change the ring or a keyspace: " +
			`see "Keep the rows of external stores after a restore" in docs/recovery.md.`,
	}
}

func newForeignRingError(clusterID string, own, keyspaces []string) error {
	return &AgentError{
		Code: foreignRingCode,
		Message: fmt.Sprintf("The storage belongs to ring %s, but the agent is in ring %s. No row was deleted or sent. Keyspaces in the storage: %s.",
			strings.Join(own, " or "), clusterID, cmp.Or(strings.Join(keyspaces, ", "), "none")),
		Next: "Start the agents with their former data directories. If those are lost, keep this storage, start the store with an empty one, " +
			`and copy the rows: see "Keep the rows of external stores after a redeployment" in docs/recovery.md.`,
	}
}
