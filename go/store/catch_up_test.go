package store

import (
	"context"
	"errors"
	"runtime"
	"sync"
	"sync/atomic"
	"testing"
)

// lockedMemory is a Storage for several goroutines.
type lockedMemory struct {
	sync.Mutex
	memory
}

func (m *lockedMemory) Scan(keyspace string, first, last int64, limit int) ([]Row, error) {
	m.Lock()
	defer m.Unlock()
	return m.memory.Scan(keyspace, first, last, limit)
}

func (m *lockedMemory) Merge(keyspace string, rows []Row) error {
	m.Lock()
	defer m.Unlock()
	return m.memory.Merge(keyspace, rows)
}

// newReplicas returns stores that are all replicas of the keyspace "shop", by host ID.
func newReplicas(isReachable func(hostID string) bool, hostIDs ...string) map[string]*Store {
	routes := &keyspaceRoutes{Epoch: 1, Name: "shop", Label: "shop@1"}
	routes.Served = []route{{Writes: [][]string{hostIDs}, Reads: hostIDs}}
	stores := map[string]*Store{}
	for _, hostID := range hostIDs {
		node := peer{HostID: hostID}
		node.Store.Address = hostID
		routes.Writers = append(routes.Writers, node)
	}
	table := newRouteTable(1, []*keyspaceRoutes{routes})
	for _, hostID := range hostIDs {
		s := newServingStore(hostID, &lockedMemory{memory: memory{}}, func(_ context.Context, to string, message []byte) ([]byte, error) {
			if !isReachable(to) {
				return nil, errors.New("no route to host")
			}
			return stores[to].Handle(message), nil
		})
		s.routing.table.Store(table)
		s.routing.fetch = func(context.Context) (*routeTable, error) { return table, nil }
		stores[hostID] = s
	}
	return stores
}

func TestAReplicaFetchesTheWritesThatItMissedWhileUnreachable(t *testing.T) {
	var isHealed atomic.Bool
	stores := newReplicas(func(hostID string) bool { return hostID != "n3" || isHealed.Load() }, "n1", "n2", "n3")
	coordinator, lagging := stores["n1"], stores["n3"]
	if err := coordinator.Keyspace("shop").Put(background, "apple", []byte("0.80")); err != nil {
		t.Fatal(err)
	}
	for len(coordinator.missed.list()) == 0 {
		runtime.Gosched()
	}
	err := coordinator.notifyReplicas(background)
	_, wasUnreachable := coordinator.unreachable.Load(replicaID{"n3", "shop@1"})
	isHealed.Store(true)
	err = errors.Join(err, coordinator.notifyReplicas(background), lagging.pullMissed(background))
	if _, isUnreachable := coordinator.unreachable.Load(replicaID{"n3", "shop@1"}); isUnreachable || !wasUnreachable {
		t.Errorf("unreachable during the fault: %v, and afterwards: %v", wasUnreachable, isUnreachable)
	}
	if value, _ := lagging.Keyspace("shop").GetLocal("apple"); err != nil || string(value) != "0.80" {
		t.Errorf("the replica has %q: %v", value, err)
	}
	if left := len(coordinator.missed.list()) + len(lagging.missed.list()); left > 0 {
		t.Errorf("%d misses are still recorded", left)
	}
}

func TestAMissedWriteIsKeptUnlessTheStoreHasDisconnectedFromItsAgent(t *testing.T) {
	for liveness, want := range map[string]int{"down": 1, "up": 0} {
		s := newReplicas(func(string) bool { return false }, "n1", "n2")["n1"]
		s.routing.table.Load().nodes["n2"] = decode[peer](t, []byte(`{"liveness":"`+liveness+`","store":{"state":"down"}}`))
		s.missed.add("n2", "shop@1", interval{7, 7})
		if err := s.notifyReplicas(background); err != nil || len(s.missed.list()) != want {
			t.Errorf("with an agent that is %s, the misses are %v: %v", liveness, s.missed.list(), err)
		}
	}
}

func TestOneOfTwoReplicasStaysBehindUntilItHasReachedTheOther(t *testing.T) {
	s := newReplicas(func(string) bool { return false }, "n1", "n2")["n1"]
	s.missed.add("n1", "shop@1", interval{7, 7})
	if err := s.pullMissed(background); err == nil || len(s.missed.list()) != 1 {
		t.Errorf("the misses are %v: %v", s.missed.list(), err)
	}
}

func TestChangingAReturnedValueChangesNoReplica(t *testing.T) {
	shop := newReplicas(nil, "n1")["n1"].Keyspace("shop")
	if err := shop.Put(background, "apple", []byte("0.80")); err != nil {
		t.Fatal(err)
	}
	first, _ := shop.Get(background, "apple")
	clear(first)
	if second, err := shop.Get(background, "apple"); string(second) != "0.80" {
		t.Errorf("the second read returns %q: %v", second, err)
	}
}

func TestEachKeyIsInOneOwnRangeOfItsPrimary(t *testing.T) {
	for hostID, s := range newReplicas(nil, "n1", "n2") {
		own, _ := s.Keyspace("shop").OwnRanges()
		for _, key := range []string{"", "user:17", "Zürich"} {
			replicas, err := s.Keyspace("shop").Replicas(key)
			found := filter(own.Ranges, func(r OwnRange) bool { return r.First <= TokenOf(key) && TokenOf(key) <= r.Last })
			if err != nil || len(found) != 1 || found[0].IsPrimary != replicas[0].IsLocal {
				t.Errorf("%s has %q in %v, with the replicas %v: %v", hostID, key, found, replicas, err)
			}
		}
	}
}

// Otherwise the deletion of an earlier cleanup could remove rows of a range that is moving back.
func TestNothingIsStreamedBeforeTheStoreHasReachedTheEpochOfTheTask(t *testing.T) {
	isAsked := false
	s := newReplicas(func(string) bool { isAsked = true; return false }, "n1", "n2")["n1"]
	ranges := []rangeTask{{Keyspace: "shop@1", Source: &peer{HostID: "n2"}}}
	early := stream{Store: s, task: task{Move: "back", Epoch: 2, Tasks: ranges}}
	if err := early.run(background); err == nil || isAsked {
		t.Errorf("the source was asked at epoch 1: %v", err)
	}
}
