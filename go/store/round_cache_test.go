package store

import (
	"errors"
	"fmt"
	"math/rand"
	"sync"
	"testing"
	"time"
)

// countingMemory counts the bytes that it has scanned, and the rows that were merged into it.
type countingMemory struct {
	lockedMemory
	scannedBytes, mergedRows int
}

func (m *countingMemory) Scan(keyspace string, first, last int64, limit int) ([]Row, error) {
	rows, err := m.lockedMemory.Scan(keyspace, first, last, limit)
	m.Lock()
	defer m.Unlock()
	m.scannedBytes += rowBytes(rows)
	return rows, err
}

func (m *countingMemory) Merge(keyspace string, rows []Row) error {
	m.Lock()
	defer m.Unlock()
	if keyspace != systemKeyspace {
		m.mergedRows += len(rows)
	}
	return m.memory.Merge(keyspace, rows)
}

// test/store/rounds.medium.test.ts does the same.
func TestARoundMakesReplicasEqualAndScansEachAboutOnce(t *testing.T) {
	for seed := range 12 {
		random := rand.New(rand.NewSource(int64(seed)))
		rowCount, value := 900, make([]byte, 2000)
		if seed%4 == 3 {
			rowCount, value = 24, make([]byte, 200_000)
		}
		stores := newReplicas(func(string) bool { return true }, "n1", "n2", "n3")
		all, storages, lacking := memory{}, map[string]*countingMemory{}, map[string]int{}
		round := task{Epoch: 1, Keyspace: "shop@1", UpTo: "now"}
		for i := range rowCount {
			all.Merge("shop@1", []Row{{Token: TokenOf(fmt.Sprint(i)), Key: fmt.Sprint(i), Version: "2", Value: value}})
		}
		rows, _ := all.Scan("shop@1", wholeRing.First, wholeRing.Last, rowCount)
		for i, hostID := range []string{"n1", "n2", "n3"} {
			storage := &countingMemory{memory: memory{}}
			missedShare := [][]float64{{0, 0, 0}, {0, 0, 0.05}, {0, 0.3, 1}}[seed%3][i]
			storage.memory.Merge("shop@1", filter(rows, func(Row) bool { return random.Float64() >= missedShare }))
			storages[hostID], lacking[hostID] = storage, len(all.newerKeys(storage.memory))
			stores[hostID].local.storage = withContext(storage)
		}
		var running sync.WaitGroup
		for hostID, s := range stores {
			own := round
			own.Replicas = filter(s.routing.table.Load().keyspaces["shop"].Writers, func(p peer) bool { return p.HostID != hostID })
			running.Go(func() {
				if reached, err := s.compare(background, own); len(reached) != 2 {
					t.Errorf("seed %d: %s reached %v: %v", seed, hostID, reached, err)
				}
			})
		}
		running.Wait()
		for hostID, storage := range storages {
			times := float64(storage.scannedBytes) / float64(rowBytes(rows))
			if left := all.newerKeys(storage.memory); len(left) > 0 || times > 1.4 || storage.mergedRows != lacking[hostID] {
				t.Errorf("seed %d: %s read %.2f times its data, fetched %d of %d rows, and lacks %d",
					seed, hostID, times, storage.mergedRows, lacking[hostID], len(left))
			}
		}
	}
}

func TestComparingEqualRowsCountsAgainstBothThrottles(t *testing.T) {
	stores := newReplicas(func(string) bool { return true }, "n1", "n2")
	for _, s := range stores {
		s.throttle.setRate(1 << 40)
		s.local.merge(background, "shop@1", []Row{{Key: "apple", Version: "1"}})
	}
	_, err := stores["n1"].pullFromEach(background, []string{"n2"}, header{Epoch: 1, Keyspace: "shop@1", Round: "now"}, []interval{wholeRing})
	for hostID, s := range stores {
		if err != nil || s.throttle.freeAt.IsZero() {
			t.Errorf("%s has not paid for its scan: %v", hostID, err)
		}
	}
}

func TestTheCacheOfRoundsIsBoundedInSizeAndAgeAndKeepsNoFailure(t *testing.T) {
	var cache roundCache
	rows, scanCount := []Row{{Value: make([]byte, maxCachedBytes/4)}}, 0
	read := func(round string, err error) {
		cache.read(round, wholeRing, func() (localPage, error) { scanCount++; return localPage{wholeRing, rows}, err })
	}
	read("a", errors.New("disk failure"))
	for _, round := range []string{"a", "b", "a", "c", "b", "a"} {
		read(round, nil)
	}
	if cache.expire(time.Now().Add(2 * maxCachedAge)); scanCount != 5 || cache.bytes != 0 {
		t.Errorf("after %d scans, %d bytes are left", scanCount, cache.bytes)
	}
}
