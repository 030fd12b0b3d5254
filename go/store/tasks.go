package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"
)

// roundTimeout is when the agent gives up a repair round, and tries again with smaller ranges.
const roundTimeout = 2 * time.Minute

// A task is a "copy", "over", "drop" or "promise" event of GET /v1/moves/events.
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
	Dropped   []string

	// The remaining fields describe a repair round.
	Round    string
	UpTo     string
	Keyspace string
	Range    tokenRange
	Replicas []peer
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

// streamStatus is what the agent is told about the streaming for one movement.
type streamStatus struct {
	Move       string `json:"move"`
	Ranges     int    `json:"ranges"`
	RangesDone int    `json:"rangesDone"`
	Bytes      int    `json:"bytes"`
	// Error says why the last attempt failed, until more rows are stored.
	Error string `json:"error,omitempty"`
}

// followTasks runs the tasks of one connection. They end with it, because the next connection
// starts with those that are still needed.
func (s *Store) followTasks(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	ctx, cancelAll := context.WithCancel(ctx)
	defer cancelAll()
	start := func(ctx context.Context, work func(context.Context)) {
		workers.Go(func() {
			// Until the agent has accepted the ID, the storage may hold another node's rows.
			for s.routing.hostID() == "" {
				if !sleep(ctx, retryDelay) {
					return
				}
			}
			work(ctx)
		})
	}
	cancelByMove := map[string]context.CancelFunc{}
	return s.agent.follow(ctx, "/v1/moves/events?repair=true", func(kind string, data []byte) error {
		var t task
		if err := json.Unmarshal(data, &t); err != nil {
			return err
		}
		if kind == "promise" {
			start(ctx, func(ctx context.Context) { s.runRound(ctx, t) })
		}
		if kind != "copy" && kind != "over" && kind != "drop" {
			return nil
		}
		if cancel, ok := cancelByMove[t.Move]; ok {
			cancel()
			delete(cancelByMove, t.Move)
		}
		if kind != "over" {
			ctx, cancel := context.WithCancel(ctx)
			cancelByMove[t.Move] = cancel
			start(ctx, func(ctx context.Context) { s.moveRanges(ctx, t) })
		}
		return nil
	})
}

// moveRanges repeats a task until it succeeds. An error that ends the retries also ends Run,
// at the next report.
func (s *Store) moveRanges(ctx context.Context, t task) {
	if t.Move == "" {
		_ = s.retry(ctx, "drop ranges", func(ctx context.Context) error { return s.drop(ctx, t) })
		return
	}
	stream := &stream{Store: s, task: t, status: streamStatus{Move: t.Move, Ranges: len(t.Tasks)}}
	stream.publish()
	defer s.streams.Delete(stream)
	_ = s.retry(ctx, "stream ranges for "+t.Move, func(ctx context.Context) error {
		err := stream.run(ctx)
		if err != nil {
			stream.status.Error = err.Error()
			stream.publish()
		}
		return err
	})
}

// runRound does not retry, because the agent starts another round.
func (s *Store) runRound(stop context.Context, t task) {
	ctx, cancel := context.WithTimeout(stop, roundTimeout)
	defer cancel()
	reached, err := s.compare(ctx, t)
	if s.routing.table.Load().Epoch > t.Epoch {
		err = nil
	}
	body := map[string][]string{"reached": append([]string{}, reached...)}
	s.report(stop, "catch up", errors.Join(err, s.confirm(ctx, "/v1/repair/"+t.Round+"/compared", body)))
}

// A stream fetches the ranges that this store gains in one movement.
type stream struct {
	*Store
	task   task
	status streamStatus
	// saved has the finished ranges, and the positions in the others, when the attempt began.
	saved map[string]string
}

func (s *stream) publish() { s.streams.Store(s, s.status) }

func (s *stream) run(ctx context.Context) error {
	if err := s.routing.reach(s.task.Epoch); err != nil {
		return err
	}
	saved, err := s.local.list(ctx, streamedSet)
	if err != nil {
		return err
	}
	s.saved = versionsOf(saved).byKey()
	for i, each := range s.task.Tasks {
		name := fmt.Sprintf("%s %s %d %d", s.task.Move, each.Keyspace, each.Range.left, each.Range.right)
		if s.saved[name] == "" {
			if err := s.streamRange(ctx, name, each); err != nil {
				return err
			}
			if err := s.local.add(ctx, streamedSet, name, "0"); err != nil {
				return err
			}
		}
		s.status.RangesDone = max(s.status.RangesDone, i+1)
		s.publish()
	}
	return s.confirm(ctx, "/v1/moves/"+s.task.Move+"/copied", nil)
}

// streamRange streams from the source or, failing that, from enough other replicas to meet every quorum.
func (s *stream) streamRange(ctx context.Context, name string, t rangeTask) error {
	var failure error
	if t.Source != nil {
		// Without quorums, nothing can stand in for a source.
		if failure = s.resume(ctx, name, *t.Source, t); failure == nil || len(t.Quorums) == 0 {
			return failure
		}
	}
	reached := map[string]bool{}
	for _, other := range t.Others {
		err := s.resume(ctx, name, other, t)
		reached[other.HostID] = err == nil
		failure = cmp.Or(failure, err)
	}
	for _, quorum := range t.Quorums {
		if count(quorum.Of, func(hostID string) bool { return reached[hostID] }) < quorum.Needed {
			return cmp.Or(failure, errors.New("too few replicas responded"))
		}
	}
	return ctx.Err()
}

// A position is stored as a version, so a later one must sort later. This one follows the last token.
const endPosition = "18446744073709551616"

// resume pulls a range from its saved position, which it saves again after each page.
func (s *stream) resume(ctx context.Context, rangeName string, from peer, t rangeTask) error {
	for _, rest := range t.Range.intervals() {
		name := fmt.Sprintf("%s %s %d", rangeName, from.HostID, rest.First)
		if s.saved[name] == endPosition {
			continue
		}
		if offset, err := strconv.ParseUint(s.saved[name], 10, 64); err == nil {
			rest.First = int64(offset) ^ math.MinInt64
		}
		err := s.pull(ctx, header{To: from.HostID, Epoch: s.task.Epoch, Keyspace: t.Keyspace}, rest, func(found page) error {
			if err := s.local.merge(ctx, t.Keyspace, found.Rows); err != nil {
				return err
			}
			s.status.Bytes, s.status.Error = s.status.Bytes+rowBytes(found.Rows), ""
			s.publish()
			position := endPosition
			if found.Next != nil {
				position = fmt.Sprintf("%020d", uint64(*found.Next^math.MinInt64))
			}
			return s.local.add(ctx, streamedSet, name, position)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// drop hands over and deletes what this store has lost. A range whose owner is down does not keep
// the others from being dropped.
func (s *Store) drop(ctx context.Context, t task) error {
	// Fetching the routes checks the ring. The task may be from an agent that was redeployed since.
	if err := s.routing.refresh(); err != nil || s.routing.table.Load().Epoch > t.Epoch {
		return err
	}
	// No movement is in progress at the epoch of a drop.
	if err := s.routing.atEpoch(t.Epoch, func() error { return s.forgetStreamedRanges(ctx) }); err != nil {
		return err
	}
	var failure error
	for _, each := range t.Ranges {
		for _, tokens := range each.Range.intervals() {
			failure = cmp.Or(failure, s.dropRows(ctx, t.Epoch, each.Keyspace, tokens, each.Owners))
		}
	}
	if err := s.dropKeyspaces(ctx, t); err != nil {
		return err
	}
	if failure != nil {
		return failure
	}
	return s.confirm(ctx, fmt.Sprintf("/v1/drops/%d/dropped", t.Epoch), nil)
}

// dropKeyspaces deletes only the keyspaces that the agent knows to have been dropped. A ring that was
// restored from a backup lacks others too.
func (s *Store) dropKeyspaces(ctx context.Context, t task) error {
	keyspaces, err := s.local.list(ctx, keyspaceSet)
	if err != nil {
		return err
	}
	var kept []string
	for _, keyspace := range keyspaces {
		if slices.Contains(t.Keyspaces, keyspace.Key) {
			continue
		}
		var remaining scannedPage
		if slices.Contains(t.Dropped, keyspace.Key) {
			err = s.dropRows(ctx, t.Epoch, keyspace.Key, wholeRing, nil)
		} else {
			remaining, err = s.local.readPage(ctx, header{Keyspace: keyspace.Key}, wholeRing)
		}
		if err != nil {
			return err
		}
		if len(remaining.rows) > 0 {
			kept = append(kept, keyspace.Key)
		} else if err := s.routing.atEpoch(t.Epoch, func() error { return s.local.remove(ctx, keyspace) }); err != nil {
			return err
		}
	}
	s.unlistedKeyspaces.Store(kept)
	return nil
}

func (s *Store) forgetStreamedRanges(ctx context.Context) error {
	streamed, err := s.local.list(ctx, streamedSet)
	if err != nil {
		return err
	}
	return s.local.remove(ctx, streamed...)
}

// dropRows deletes each page once all owners have it.
func (s *Store) dropRows(ctx context.Context, epoch int64, keyspace string, tokens interval, owners []peer) error {
	return s.local.forEachPage(ctx, header{Keyspace: keyspace}, tokens, func(found scannedPage) error {
		for _, owner := range owners {
			if err := s.push(ctx, header{To: owner.HostID, Epoch: epoch, Keyspace: keyspace}, found.interval, found.rows); err != nil {
				return err
			}
		}
		if ctx.Err() != nil {
			return ctx.Err()
		}
		return s.routing.atEpoch(epoch, func() error { return s.local.delete(ctx, keyspace, found.rows) })
	})
}

func (s *Store) confirm(ctx context.Context, path string, body any) error {
	err := s.agent.call(ctx, http.MethodPost, path, body, nil)
	if hasCode(err, "move.unknown", "drop.unknown", "repair.unknown") {
		return nil
	}
	return err
}
