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
	Name   string
	// Liveness is that of the agent.
	Liveness string
	Store    struct{ State, Address string }
}

// isStoreDown is false if the peer's agent does not report a store.
func (p peer) isStoreDown() bool { return p.Store.State != "" && p.Store.State != "up" }

type route struct {
	Range tokenRange
	// Writes has one replica set, or the old and the new one while the range moves.
	Writes [][]string
	Reads  []string
	// Since is the epoch in which the sets last changed.
	Since int64
}

// keyspaceRoutes holds the routes of one keyspace at one epoch, as GET /v1/ranges returns them.
type keyspaceRoutes struct {
	Epoch int64
	Name  string `json:"keyspace"`
	// Label is NAME@EPOCH.
	Label   string
	Served  []route
	Writers []peer
}

func (k *keyspaceRoutes) find(token int64) route {
	i := sort.Search(len(k.Served), func(i int) bool { return token <= k.Served[i].Range.right })
	// Tokens after the last range belong to the first, which wraps around.
	return k.Served[i%len(k.Served)]
}

// A routeTable holds the routes of all keyspaces at one epoch.
type routeTable struct {
	Epoch int64
	// keyspaces has each keyspace under its name and under its label.
	keyspaces map[string]*keyspaceRoutes
	// nodes has the replicas of any keyspace, by host ID.
	nodes map[string]peer
}

func newRouteTable(epoch int64, keyspaces []*keyspaceRoutes) *routeTable {
	table := &routeTable{epoch, map[string]*keyspaceRoutes{}, map[string]peer{}}
	for _, routes := range keyspaces {
		slices.SortFunc(routes.Served, func(a, b route) int { return cmp.Compare(a.Range.right, b.Range.right) })
		table.keyspaces[routes.Name], table.keyspaces[routes.Label] = routes, routes
		for _, writer := range routes.Writers {
			table.nodes[writer.HostID] = writer
		}
	}
	return table
}

func (t *routeTable) keyspace(nameOrLabel string) (*keyspaceRoutes, error) {
	routes := t.keyspaces[nameOrLabel]
	if routes == nil || len(routes.Served) == 0 {
		return nil, fmt.Errorf("the keyspace %s does not exist", nameOrLabel)
	}
	return routes, nil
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

// hostID returns the ID of this node, or "" while the store is not serving.
func (r *routing) hostID() string {
	if hostID := r.servingHostID.Load(); hostID != nil {
		return *hostID
	}
	return ""
}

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

// reach makes sure that the routes are at least at this epoch. Work that began at an earlier one has
// then ended, such as the deletion of a range that is now moving back.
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
