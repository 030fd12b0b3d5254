package store

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
)

// fetchFrom fetches the routes of the keyspaces a, b and c, of which b is served like another one.
// That is a at epoch 1, and none later. The epoch rises after the request with this number.
func fetchFrom(t *testing.T, lastAtFirstEpoch int) (table *routeTable, fetched []string) {
	count := 0
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		epoch, like := 1, "a"
		if count++; count > lastAtFirstEpoch {
			epoch, like = 2, "b"
		}
		if r.URL.Path == "/v1/cluster" {
			fmt.Fprintf(w, `{"clusterId": "own", "epoch": %d, "keyspaces": [{"name": "b", "label": "b@1", "servedLike": %q},
				{"name": "a", "label": "a@1", "servedLike": "a"}, {"name": "c", "label": "c@1", "servedLike": "c"}]}`, epoch, like)
			return
		}
		name := r.URL.Query().Get("keyspace")
		fetched = append(fetched, name)
		fmt.Fprintf(w, `{"epoch": %d, "keyspace": %q, "label": "%[2]s@1", "served": [{"range": ["0", "0"], "reads": [%[2]q]}]}`, epoch, name)
	}))
	defer agent.Close()
	s := New(Config{Agent: agent.URL, Storage: memory{}})
	table, err := s.fetchRoutes(background)
	if err != nil {
		t.Fatal(err)
	}
	return table, fetched
}

func expectReaders(t *testing.T, table *routeTable, readers map[string]string) {
	for name, reader := range readers {
		routes, err := table.keyspace(name + "@1")
		if err != nil || routes.Name != name || routes.Epoch != table.Epoch || routes.find(5).Reads[0] != reader {
			t.Errorf("the routes of %s are %v: %v", name, routes, err)
		}
	}
}

func TestEqualRoutesAreFetchedOnce(t *testing.T) {
	table, fetched := fetchFrom(t, 100)
	if !reflect.DeepEqual(fetched, []string{"a", "c"}) {
		t.Errorf("the store has fetched %v", fetched)
	}
	expectReaders(t, table, map[string]string{"a": "a", "b": "a", "c": "c"})
}

func TestRoutesCountAsEqualOnlyAtTheEpochThatSaidSo(t *testing.T) {
	for _, last := range []int{1, 2} {
		table, _ := fetchFrom(t, last)
		expectReaders(t, table, map[string]string{"a": "a", "b": "b", "c": "c"})
	}
}
