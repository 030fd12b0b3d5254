package store

import (
	"context"
	"errors"
	"fmt"
	"testing"
)

// stalling is a Storage that runs a function before each Scan and Delete takes effect.
type stalling struct {
	memory
	stall func(method string)
}

func (s stalling) Scan(keyspace string, first, last int64, limit int) ([]Row, error) {
	s.stall("Scan")
	return s.memory.Scan(keyspace, first, last, limit)
}

func (s stalling) Delete(keyspace string, rows []Row) error {
	s.stall("Delete")
	return s.memory.Delete(keyspace, rows)
}

// moveBackDuringCall stalls one storage call of a cleanup. Meanwhile, the range moves back if the
// library lets it, and otherwise afterwards. The method is empty if the cleanup has fewer calls.
func moveBackDuringCall(t *testing.T, stalledIndex int) (stalledMethod string, lostKeys []string) {
	ours, theirs := memory{}, memory{}
	for i := range 200 {
		rows := []Row{{Token: TokenOf(fmt.Sprint(i)), Key: fmt.Sprint(i), Version: "1"}}
		ours.Merge(testPeer.Keyspace, rows)
		theirs.Merge(testPeer.Keyspace, rows)
	}
	owner := newServingStore(testPeer.To, theirs, nil)
	storage := &stalling{memory: ours}
	s := newServingStore("self", storage, func(_ context.Context, _ string, message []byte) ([]byte, error) {
		return owner.Handle(message), nil
	})
	later := &routeTable{Epoch: testPeer.Epoch + 1, nodes: s.routing.table.Load().nodes}
	s.routing.fetch = func(context.Context) (*routeTable, error) { return later, nil }
	owner.routing.fetch = s.routing.fetch

	source := peer{HostID: testPeer.To}
	hasMovedBack, callCount := false, 0
	moveBack := func() {
		hasMovedBack = true
		back := stream{Store: s, task: task{Epoch: later.Epoch}}
		whole := rangeTask{Keyspace: testPeer.Keyspace, Source: &source}
		if err := errors.Join(s.routing.reach(later.Epoch), back.streamRange(background, "back", whole)); err != nil {
			t.Fatal(err)
		}
	}
	storage.stall = func(method string) {
		if callCount++; callCount-1 != stalledIndex {
			return
		}
		stalledMethod = method
		// While the mutex is held, a stream would wait for its epoch.
		if s.routing.mutex.TryLock() {
			s.routing.mutex.Unlock()
			moveBack()
		}
	}
	// The cleanup fails once it sees the new epoch.
	_ = s.dropRows(background, testPeer.Epoch, testPeer.Keyspace, wholeRing, []peer{source})
	if stalledMethod != "" && !hasMovedBack {
		moveBack()
	}
	return stalledMethod, theirs.newerKeys(ours)
}

// test/store/range-tasks.test.ts does the same.
func TestARangeThatMovesBackKeepsAllRowsWhicheverCallOfItsCleanupIsSlow(t *testing.T) {
	deleteCount := 0
	for index := 0; ; index++ {
		method, lostKeys := moveBackDuringCall(t, index)
		if method == "" {
			break
		}
		if method == "Delete" {
			deleteCount++
		}
		if len(lostKeys) > 0 {
			t.Errorf("%d rows are lost if call %d, a %s, is slow", len(lostKeys), index, method)
		}
	}
	if deleteCount < 3 {
		t.Errorf("only %d deletions were stalled", deleteCount)
	}
}
