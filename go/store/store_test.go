package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/rand"
	"os"
	"reflect"
	"slices"
	"testing"
)

var (
	background = context.Background()
	testPeer   = header{To: "peer", Epoch: 1, Keyspace: "shop@1"}
)

// memory is a Storage for one goroutine, by keyspace and key.
type memory map[[2]string]Row

func (m memory) Scan(keyspace string, first, last int64, limit int) (rows []Row, _ error) {
	for id, row := range m {
		if id[0] == keyspace && first <= row.Token && row.Token <= last {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b Row) int { return cmp.Or(cmp.Compare(a.Token, b.Token), cmp.Compare(a.Key, b.Key)) })
	return rows[:min(limit, len(rows))], nil
}

func (m memory) Merge(keyspace string, rows []Row) error {
	for _, row := range rows {
		if id := [2]string{keyspace, row.Key}; row.Version > m[id].Version {
			m[id] = row
		}
	}
	return nil
}

func (m memory) Delete(keyspace string, rows []Row) error {
	for _, row := range rows {
		if id := [2]string{keyspace, row.Key}; row.Version == m[id].Version {
			delete(m, id)
		}
	}
	return nil
}

// newerKeys returns the keys of which m has a newer version than other.
func (m memory) newerKeys(other memory) (keys []string) {
	for id, row := range m {
		if id[0] == testPeer.Keyspace && row.Version > other[id].Version {
			keys = append(keys, row.Key)
		}
	}
	slices.Sort(keys)
	return keys
}

// newServingStore returns a store at the epoch of testPeer, without an agent.
func newServingStore(hostID string, storage Storage, send Transport) *Store {
	s := New(Config{Storage: storage, Send: send})
	node := peer{HostID: testPeer.To}
	node.Store.Address = "address"
	s.routing.table.Store(&routeTable{Epoch: testPeer.Epoch, nodes: map[string]peer{node.HostID: node}})
	s.routing.servingHostID.Store(&hostID)
	return s
}

func decode[T any](t *testing.T, data []byte) (value T) {
	t.Helper()
	if err := json.Unmarshal(data, &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// The TypeScript library is tested against the same file.
func TestSharedVectors(t *testing.T) {
	data, err := os.ReadFile("testdata/vectors.json")
	if err != nil {
		t.Fatal(err)
	}
	vectors := decode[struct {
		Tokens    []Row
		Intervals []struct {
			Range     tokenRange
			Intervals []interval
		}
		Rows         []Row
		EncodedBytes int
		Exchanges    []struct {
			Name           string
			Request, Reply map[string]any
		}
	}](t, data)
	for _, each := range vectors.Tokens {
		if token := TokenOf(each.Key); token != each.Token {
			t.Errorf("TokenOf(%q) = %d, want %d", each.Key, token, each.Token)
		}
	}
	for _, each := range vectors.Intervals {
		if found := each.Range.intervals(); !slices.Equal(found, each.Intervals) {
			t.Errorf("the intervals of %v are %v, want %v", each.Range, found, each.Intervals)
		}
	}
	if size := encodedBytes(vectors.Rows...); size != vectors.EncodedBytes {
		t.Errorf("the rows take %d bytes, want %d", size, vectors.EncodedBytes)
	}
	storage := memory{}
	storage.Merge(testPeer.Keyspace, vectors.Rows)
	s := newServingStore(testPeer.To, storage, nil)
	for _, each := range vectors.Exchanges {
		each.Request["to"], each.Request["epoch"], each.Request["keyspace"] = testPeer.To, testPeer.Epoch, testPeer.Keyspace
		message, _ := json.Marshal(each.Request)
		if found := decode[map[string]any](t, s.Handle(message)); !reflect.DeepEqual(found, each.Reply) {
			t.Errorf("%s: the reply is %v, want %v", each.Name, found, each.Reply)
		}
	}
}

// fill gives each store its own density. A third of the seeds have few distinct tokens.
func fill(seed int64, stores ...memory) {
	random := rand.New(rand.NewSource(seed))
	staleness := []float64{0, 0.01, 0.5}[random.Intn(3)]
	large := make([]byte, 150_000)
	for _, storage := range stores {
		density := []float64{0, 0.02, 0.5, 1, 1}[random.Intn(5)]
		for i := range 700 {
			row := Row{Key: fmt.Sprintf(`<ключ> %d`, i), Version: "2"}
			if row.Token = TokenOf(row.Key); seed%3 == 0 {
				row.Token = []int64{math.MinInt64, 0, math.MaxInt64}[uint64(row.Token)%3]
			}
			if i%50 == 0 {
				row.Value = large
			}
			if random.Float64() < staleness {
				row.Version = "1"
			}
			if random.Float64() < density {
				storage.Merge(testPeer.Keyspace, []Row{row})
			}
		}
	}
}

func TestATransferSendsEachLackingRowOnceInBoundedMessages(t *testing.T) {
	for seed := range int64(30) {
		ours, theirs := memory{}, memory{}
		fill(seed, ours, theirs)
		other := newServingStore(testPeer.To, theirs, nil)
		var sent []string
		s := newServingStore("self", ours, func(_ context.Context, _ string, message []byte) ([]byte, error) {
			received := decode[request](t, message)
			response := other.Handle(message)
			for _, row := range slices.Concat(received.Rows, decode[reply](t, response).Rows) {
				sent = append(sent, row.Key)
			}
			if size := max(len(message), len(response)); size > maxPageBytes+200 {
				t.Errorf("seed %d: a message has %d bytes", seed, size)
			}
			return response, nil
		})
		lacking := slices.Concat(ours.newerKeys(theirs), theirs.newerKeys(ours))
		err := errors.Join(
			s.local.forEachPage(background, testPeer, wholeRing, func(found scannedPage) error {
				return s.push(background, testPeer, found.interval, found.rows)
			}),
			s.pull(background, testPeer, wholeRing, func(found page) error { return ours.Merge(testPeer.Keyspace, found.Rows) }),
		)
		if left := slices.Concat(ours.newerKeys(theirs), theirs.newerKeys(ours)); err != nil || len(left) > 0 {
			t.Errorf("seed %d: %d rows still differ: %v", seed, len(left), err)
		}
		if len(sent) != len(lacking) {
			t.Errorf("seed %d: %d rows were sent, want %d", seed, len(sent), len(lacking))
		}
	}
}

func TestARangeResumesWhereItStopped(t *testing.T) {
	ours, theirs := memory{}, memory{}
	for i := range 1000 {
		theirs.Merge(testPeer.Keyspace, []Row{{Token: TokenOf(fmt.Sprint(i)), Key: fmt.Sprint(i), Version: "1"}})
	}
	other := newServingStore(testPeer.To, theirs, nil)
	starts, allowedPages := map[int64]int{}, 0
	s := newServingStore("self", ours, func(_ context.Context, _ string, message []byte) ([]byte, error) {
		if allowedPages--; allowedPages < 0 {
			return nil, errors.New("connection lost")
		}
		starts[decode[request](t, message).First]++
		return other.Handle(message), nil
	})
	whole := rangeTask{Keyspace: testPeer.Keyspace, Range: tokenRange{5, 5}}
	for attempt, err := 0, errNotServing; err != nil && attempt < 20; attempt++ {
		saved, _ := s.local.list(background, streamedSet)
		allowedPages = 1
		next := stream{Store: s, task: task{Epoch: 1}, saved: versionsOf(saved).byKey()}
		err = next.resume(background, "move", peer{HostID: testPeer.To}, whole)
	}
	if left := theirs.newerKeys(ours); len(left) > 0 || len(starts) < 4 {
		t.Errorf("%d rows are missing after the requests %v", len(left), starts)
	}
}

func TestAWriteThatIsMissedDuringAPullStaysRecorded(t *testing.T) {
	var missed missedWrites
	missed.add("n2", "shop@1", interval{1, 1})
	taken := missed.list()[0]
	missed.add("n2", "shop@1", interval{1, 1})
	if missed.remove(taken.replicaID, taken.intervals...); len(missed.list()) != 1 {
		t.Fatal("the second miss was forgotten")
	}
	if missed.remove(taken.replicaID, missed.list()[0].intervals...); len(missed.list()) != 0 {
		t.Error("the miss was not removed")
	}
}

type sizedWithError struct{ memory }

func (sizedWithError) Size() (int64, error) { return 7, nil }

type sizedAsInt struct{ memory }

func (sizedAsInt) Size() int { return 7 }

func TestASizeMethodIsUsedOrReported(t *testing.T) {
	report := map[string]any{}
	if err := New(Config{Storage: sizedWithError{}}).addSize(report); err != nil || report["bytes"] != int64(7) {
		t.Errorf("the report is %v: %v", report, err)
	}
	if New(Config{Storage: sizedAsInt{}}).addSize(report) == nil {
		t.Error("a Size that returns int was ignored")
	}
}

func TestAVersionFollowsOneFromAFasterClock(t *testing.T) {
	future := "00000009000000000000-ffffffffffffffffffffffffffffffff"
	if version := versionAfter(future); version <= future {
		t.Errorf("%s is not after %s", version, future)
	}
}
