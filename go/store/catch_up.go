package store

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

// A store pulls the rows that it lacks from the other replicas. The agents order that for whole
// ranges: after a store connects, after a ring change, and every twelve hours. They do not see a write
// fail on a store that stays connected, so its coordinator tells that store where to look.

const (
	noticeTimeout = 5 * time.Second
	// Intervals that start in the same 256th of the ring are joined, which bounds their number.
	slotShift = 56
)

// A replicaID names the rows that one node has of one keyspace.
type replicaID struct{ hostID, keyspace string }

// missedWrites records where replicas, the local one included, may lack writes. It holds neither keys
// nor values.
type missedWrites struct {
	mutex sync.Mutex
	// slots is bounded by the replicas and keyspaces. Each miss replaces the pointer of its slot.
	slots map[replicaID]map[int64]*interval
}

type missedIntervals struct {
	replicaID
	intervals []*interval
}

func (m *missedWrites) add(hostID, keyspace string, tokens interval) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	id, slot := replicaID{hostID, keyspace}, tokens.First>>slotShift
	if m.slots == nil {
		m.slots = map[replicaID]map[int64]*interval{}
	}
	if m.slots[id] == nil {
		m.slots[id] = map[int64]*interval{}
	}
	known := cmp.Or(m.slots[id][slot], &tokens)
	m.slots[id][slot] = &interval{min(known.First, tokens.First), max(known.Last, tokens.Last)}
}

func (m *missedWrites) list() (all []missedIntervals) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	for id, slots := range m.slots {
		entry := missedIntervals{replicaID: id}
		for _, tokens := range slots {
			entry.intervals = append(entry.intervals, tokens)
		}
		all = append(all, entry)
	}
	return all
}

// remove takes intervals that list has returned, and keeps those in which a write was missed since.
func (m *missedWrites) remove(id replicaID, intervals ...*interval) {
	m.mutex.Lock()
	defer m.mutex.Unlock()
	for _, tokens := range intervals {
		if slot := tokens.First >> slotShift; m.slots[id][slot] == tokens {
			delete(m.slots[id], slot)
		}
	}
	if len(m.slots[id]) == 0 {
		delete(m.slots, id)
	}
}

// compare returns the replicas whose rows of a round's range are now all here, and why another failed.
// The round needs no write barrier, because tombstones are never purged.
func (s *Store) compare(ctx context.Context, round task) ([]string, error) {
	if err := s.routing.reach(round.Epoch); err != nil {
		return nil, err
	}
	// A round often follows the start of a store, whose address the routes do not have yet.
	nodes := s.routing.table.Load().nodes
	if slices.ContainsFunc(round.Replicas, func(p peer) bool { return nodes[p.HostID].Store.Address != p.Store.Address }) {
		if err := s.routing.refresh(); err != nil {
			return nil, err
		}
	}
	var up []string
	for _, replica := range round.Replicas {
		if !replica.isStoreDown() {
			up = append(up, replica.HostID)
		}
	}
	// Each agent numbers the round differently, but all have UpTo from its leader.
	scope := header{Epoch: round.Epoch, Keyspace: round.Keyspace, Round: round.UpTo}
	return s.pullFromEach(ctx, up, scope, round.Range.intervals())
}

// listMissed returns the entries of this store, or those of the others. If there are any, it refreshes
// the routes, because the writes may have failed for outdated ones.
func (s *Store) listMissed(isLocal bool) ([]missedIntervals, error) {
	self := s.routing.hostID()
	entries := filter(s.missed.list(), func(entry missedIntervals) bool { return (entry.hostID == self) == isLocal })
	if len(entries) == 0 {
		return nil, nil
	}
	if err := s.routing.refresh(); err != nil {
		return nil, err
	}
	return entries, nil
}

// notifyReplicas tells the other replicas where they have missed writes. What cannot be delivered is kept.
func (s *Store) notifyReplicas(ctx context.Context) error {
	entries, err := s.listMissed(false)
	var notices sync.WaitGroup
	defer notices.Wait()
	for _, entry := range entries {
		notices.Go(func() {
			node, isReplica := s.routing.table.Load().nodes[entry.hostID]
			// Its agent may be cut off rather than stopped. The store then stays connected to it.
			if node.Liveness == "down" {
				s.unreachable.Delete(entry.replicaID)
				return
			}
			// A store that is down compares all its ranges when it returns.
			if !isReplica || node.isStoreDown() || s.tryToNotify(ctx, entry) {
				s.missed.remove(entry.replicaID, entry.intervals...)
				s.unreachable.Delete(entry.replicaID)
			} else {
				s.unreachable.Store(entry.replicaID, true)
			}
		})
	}
	return err
}

func (s *Store) tryToNotify(ctx context.Context, entry missedIntervals) bool {
	ctx, cancel := context.WithTimeout(ctx, noticeTimeout)
	defer cancel()
	// With epoch 0, a store accepts the notice even while it cannot reach its agent.
	notice := request{Kind: "missed", To: entry.hostID, Keyspace: entry.keyspace}
	for _, tokens := range entry.intervals {
		notice.Intervals = append(notice.Intervals, *tokens)
	}
	_, err := s.call(ctx, notice)
	// A store that rejects it has restarted and compares all its ranges.
	return err == nil || errors.As(err, new(rejection))
}

// pullMissed pulls the intervals in which this store has missed writes, and fails if any remain.
func (s *Store) pullMissed(ctx context.Context) error {
	entries, failure := s.listMissed(true)
	for _, entry := range entries {
		for _, tokens := range entry.intervals {
			err := s.pullInterval(ctx, entry.replicaID, *tokens)
			if err == nil {
				s.missed.remove(entry.replicaID, tokens)
			}
			failure = cmp.Or(failure, err)
		}
	}
	return failure
}

func (s *Store) pullInterval(ctx context.Context, self replicaID, tokens interval) error {
	table := s.routing.table.Load().keyspaces[self.keyspace]
	if table == nil {
		return nil
	}
	for _, route := range table.Served {
		var parts []interval
		for _, each := range route.Range.intervals() {
			if part := (interval{max(each.First, tokens.First), min(each.Last, tokens.Last)}); part.First <= part.Last {
				parts = append(parts, part)
			}
		}
		if len(parts) == 0 || !slices.Contains(slices.Concat(route.Writes...), self.hostID) {
			continue
		}
		others := filter(route.Reads, func(hostID string) bool { return hostID != self.hostID })
		reached, err := s.pullFromEach(ctx, others, header{Epoch: table.Epoch, Keyspace: self.keyspace, Round: randomID()}, parts)
		// An acknowledged write is on a majority, of which one replica is enough. With two replicas,
		// the write has failed, but the other one may have it.
		if err != nil && 2*(len(others)-len(reached)) >= len(route.Reads) {
			return err
		}
	}
	return nil
}

// pullFromEach takes one local page at a time to all replicas, so that it is scanned once. It asks one
// replica after the other, so that each row is fetched once.
func (s *Store) pullFromEach(ctx context.Context, hostIDs []string, scope header, intervals []interval) (reached []string, failure error) {
	save := func(found page) error {
		// At a later epoch, the range may have been dropped.
		return s.routing.atEpoch(scope.Epoch, func() error { return s.local.mergeInRound(ctx, scope, found.Rows) })
	}
	reached = hostIDs
	for _, tokens := range intervals {
		if len(reached) == 0 {
			break
		}
		err := s.forEachPage(ctx, scope, tokens, func(local localPage) error {
			reached = filter(reached, func(hostID string) bool {
				scope.To = hostID
				err := s.pull(ctx, scope, local.interval, save)
				failure = cmp.Or(failure, err)
				return err == nil
			})
			if len(reached) == 0 {
				return failure
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
	}
	return reached, failure
}
