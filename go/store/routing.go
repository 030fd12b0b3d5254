package store

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"sync/atomic"
)

type peer struct {
	HostID string
	Store  struct{ Address string }
}

type route struct {
	Range tokenRange
	// Writes has one replica set, or the old and the new one while the range moves.
	Writes [][]string
	Reads  []string
	// Since is the epoch in which the sets last changed.
	Since int64
}

// A routeTable holds the routes of one keyspace at one epoch, as GET /v1/ranges returns them.
type routeTable struct {
	Epoch int64
	// Keyspace is NAME@EPOCH, or empty if the keyspace does not exist.
	Keyspace string `json:"label"`
	Served   []route
	Writers  []peer

	addresses map[string]string
}

func (t *routeTable) index() {
	slices.SortFunc(t.Served, func(a, b route) int { return cmp.Compare(a.Range.right, b.Range.right) })
	t.addresses = map[string]string{}
	for _, writer := range t.Writers {
		t.addresses[writer.HostID] = writer.Store.Address
	}
}

func (t *routeTable) find(token int64) (route, error) {
	if len(t.Served) == 0 {
		return route{}, errors.New("the keyspace does not exist")
	}
	i := sort.Search(len(t.Served), func(i int) bool { return token <= t.Served[i].Range.right })
	// Tokens after the last range belong to the first, which wraps around.
	return t.Served[i%len(t.Served)], nil
}

// routing holds the routes that a store enforces, and follows those of its agent.
type routing struct {
	fetch func(context.Context) (*routeTable, error)
	table atomic.Pointer[routeTable]
	// servingHostID is set once the agent has accepted an epoch. Until then nothing is served.
	servingHostID atomic.Pointer[string]

	// mutex is held while the table changes, and by work that needs it unchanged.
	mutex      sync.Mutex
	generation int64
	fetchCount atomic.Int64
	fetchError error
}

var errNotServing = errors.New("the store is not serving yet")

// refresh fetches the routes. Concurrent callers share a fetch that starts after their call.
func (r *routing) refresh() error {
	countAtCall := r.fetchCount.Load()
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.fetchCount.CompareAndSwap(countAtCall, countAtCall+1) {
		var table *routeTable
		table, r.fetchError = r.fetch(context.Background())
		if r.fetchError == nil && table.Epoch >= r.table.Load().Epoch {
			r.table.Store(table)
		}
	}
	return r.fetchError
}

// reach makes sure that the routes are at least at this epoch.
func (r *routing) reach(epoch int64) error {
	if r.table.Load().Epoch >= epoch {
		return nil
	}
	if err := r.refresh(); r.table.Load().Epoch < epoch {
		return errors.Join(fmt.Errorf("the store has not reached epoch %d", epoch), err)
	}
	return nil
}

// enterGeneration follows a recovery, which starts a new generation and may reuse epochs.
func (r *routing) enterGeneration(ctx context.Context, generation int64) error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if generation == r.generation {
		return nil
	}
	table, err := r.fetch(ctx)
	if err == nil {
		r.table.Store(table)
		r.generation = generation
	}
	return err
}

// atEpoch runs work while the routes stay at this epoch, and fails if they are at another.
func (r *routing) atEpoch(epoch int64, work func() error) error {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.table.Load().Epoch != epoch {
		return fmt.Errorf("the store is not at epoch %d", epoch)
	}
	return work()
}
