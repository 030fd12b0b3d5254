package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"
)

const pageTimeout = 30 * time.Second

// A task is a "copy", "over" or "drop" event of GET /v1/moves/events.
type task struct {
	// Move is empty for a drop.
	Move   string
	Epoch  int64
	Tasks  []rangeTask
	Ranges []struct {
		Keyspace string
		Range    tokenRange
		Owners   []peer
	}
	Keyspaces []string
}

type rangeTask struct {
	Keyspace string
	Range    tokenRange
	Source   *peer
	Others   []peer
	Quorums  []struct {
		Of     []string
		Needed int
	}
}

// followTasks runs the tasks of one connection. They end with it, because the next connection
// starts with those that are still needed.
func (s *Store) followTasks(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancelAll := context.WithCancel(ctx)
	defer cancelAll()
	cancelByMove := map[string]context.CancelFunc{}
	return s.agent.follow(ctx, "/v1/moves/events", func(kind string, data []byte) error {
		var t task
		if err := json.Unmarshal(data, &t); err != nil {
			return err
		}
		if cancel, ok := cancelByMove[t.Move]; ok {
			cancel()
			delete(cancelByMove, t.Move)
		}
		what, work := "stream ranges", s.stream
		if kind == "drop" {
			what, work = "drop ranges", s.drop
		} else if kind != "copy" {
			return nil
		}
		ctx, cancel := context.WithCancel(ctx)
		cancelByMove[t.Move] = cancel
		workers.Add(1)
		go func() {
			defer workers.Done()
			// Until the agent has accepted the ID, the storage may hold another node's rows.
			for s.routing.servingHostID.Load() == nil {
				if !sleep(ctx, retryDelay) {
					return
				}
			}
			// The only error that ends the retries also ends Run, at the next report.
			_ = s.retry(ctx, what, func(ctx context.Context) error { return work(ctx, t) })
		}()
		return nil
	})
}

func (s *Store) stream(ctx context.Context, t task) error {
	streamed, err := s.local.list(streamedSet)
	if err != nil {
		return err
	}
	for _, each := range t.Tasks {
		name := fmt.Sprintf("%s %s %d %d", t.Move, each.Keyspace, each.Range.left, each.Range.right)
		if slices.Contains(streamed, name) {
			continue
		}
		if err := s.streamRange(ctx, each, t.Epoch); err != nil {
			return err
		}
		if err := s.local.add(streamedSet, name); err != nil {
			return err
		}
	}
	return s.confirm(ctx, "/v1/moves/"+t.Move+"/copied")
}

// streamRange streams from the source or, failing that, from enough other replicas to meet every quorum.
func (s *Store) streamRange(ctx context.Context, t rangeTask, epoch int64) error {
	var failure error
	if t.Source != nil {
		// Without quorums, nothing can stand in for a source.
		if failure = s.pull(ctx, *t.Source, t, epoch); failure == nil || len(t.Quorums) == 0 {
			return failure
		}
	}
	reached := map[string]bool{}
	for _, other := range t.Others {
		err := s.pull(ctx, other, t, epoch)
		reached[other.HostID] = err == nil
		failure = errors.Join(failure, err)
	}
	for _, quorum := range t.Quorums {
		if count(quorum.Of, func(hostID string) bool { return reached[hostID] }) < quorum.Needed {
			return errors.Join(errors.New("too few replicas responded"), failure)
		}
	}
	return ctx.Err()
}

func (s *Store) pull(ctx context.Context, from peer, t rangeTask, epoch int64) error {
	read := func(rest interval) (page, error) {
		scan := request{Kind: "scan", Epoch: epoch, Keyspace: t.Keyspace, First: rest.first, Last: rest.last}
		return s.callPeer(ctx, from, scan)
	}
	return forEachPage(t.Range.intervals(), read, func(rows []Row) error {
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return s.local.merge(t.Keyspace, rows)
	})
}

func (s *Store) drop(ctx context.Context, t task) error {
	if err := s.routing.reach(t.Epoch); err != nil || s.routing.table.Load().Epoch > t.Epoch {
		return err
	}
	// No movement is in progress at the epoch of a drop.
	if err := s.routing.atEpoch(t.Epoch, s.forgetStreamedRanges); err != nil {
		return err
	}
	for _, each := range t.Ranges {
		if err := s.dropRows(ctx, t.Epoch, each.Keyspace, each.Range.intervals(), each.Owners); err != nil {
			return err
		}
	}
	keyspaces, err := s.local.list(keyspaceSet)
	if err != nil {
		return err
	}
	for _, keyspace := range keyspaces {
		if slices.Contains(t.Keyspaces, keyspace) {
			continue
		}
		if err := s.dropRows(ctx, t.Epoch, keyspace, wholeRing, nil); err != nil {
			return err
		}
		if err := s.routing.atEpoch(t.Epoch, func() error { return s.local.remove(keyspaceSet, keyspace) }); err != nil {
			return err
		}
	}
	return s.confirm(ctx, fmt.Sprintf("/v1/drops/%d/dropped", t.Epoch))
}

func (s *Store) forgetStreamedRanges() error {
	streamed, err := s.local.list(streamedSet)
	if err != nil {
		return err
	}
	return s.local.remove(streamedSet, streamed...)
}

// dropRows deletes each page once all owners have it.
func (s *Store) dropRows(ctx context.Context, epoch int64, keyspace string, intervals []interval, owners []peer) error {
	read := func(rest interval) (page, error) { return s.local.readPage(keyspace, rest) }
	return forEachPage(intervals, read, func(rows []Row) error {
		for _, owner := range owners {
			handover := request{Kind: "handover", Epoch: epoch, Keyspace: keyspace, Rows: rows}
			if _, err := s.callPeer(ctx, owner, handover); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return s.routing.atEpoch(epoch, func() error { return s.local.storage.Delete(keyspace, rows) })
	})
}

func (s *Store) callPeer(ctx context.Context, to peer, r request) (page, error) {
	ctx, cancel := context.WithTimeout(ctx, pageTimeout)
	defer cancel()
	r.To = to.HostID
	// The routes are fetched again after a failure, so their address is newer than the task's.
	return s.call(ctx, cmp.Or(s.routing.table.Load().addresses[to.HostID], to.Store.Address), r)
}

func (s *Store) confirm(ctx context.Context, path string) error {
	err := s.agent.call(ctx, http.MethodPost, path, nil, nil)
	if hasCode(err, "move.unknown", "drop.unknown") {
		return nil
	}
	return err
}
