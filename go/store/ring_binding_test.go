package store

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"testing"
)

// The TypeScript library is tested against the same file.
func TestWhichRingsAStoreFollows(t *testing.T) {
	data, err := os.ReadFile("testdata/rings.json")
	if err != nil {
		t.Fatal(err)
	}
	type testCase struct {
		Name   string
		Agents []struct {
			agentRing
			HostID    string
			IsForeign bool
			IsBehind  bool
		}
	}
	for _, each := range decode[[]testCase](t, data) {
		storage := memory{}
		for i, agent := range each.Agents {
			binding := &New(Config{Storage: storage}).binding
			binding.fetchHostID = func(context.Context) (string, error) { return agent.HostID, nil }
			err := binding.check(background, agent.agentRing)
			if err == nil {
				err = binding.save(background, agent.HostID)
			}
			if (err != nil) != (agent.IsForeign || agent.IsBehind) || hasCode(err, foreignRingCode) != agent.IsForeign ||
				hasCode(err, agentBehindCode) != agent.IsBehind {
				t.Errorf("%s: agent %d gives %v", each.Name, i, err)
			}
		}
	}
}

func TestBesideAnAgentThatIsBehindAStoreStopsServingAndDeletesNothing(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"clusterId":"own","epoch":%d}`, testPeer.Epoch)
	}))
	defer agent.Close()
	storage := memory{}
	s := newServingStore("self", storage, nil)
	s.agent.url = agent.URL
	s.local.add(background, ringSet, "own", fmt.Sprintf("%020d", testPeer.Epoch+1))
	s.local.merge(background, testPeer.Keyspace, []Row{{Key: "apple", Version: "1"}})
	err := s.drop(background, task{Epoch: testPeer.Epoch})
	if kept := storage.newerKeys(nil); !hasCode(err, agentBehindCode) || len(kept) != 1 || s.routing.hostID() != "" {
		t.Errorf("the storage has %v after %v, and serves as %q", kept, err, s.routing.hostID())
	}
}

func TestADropOfAnotherRingAtTheSameEpochDeletesNothing(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"clusterId":"new","epoch":%d}`, testPeer.Epoch)
	}))
	defer agent.Close()
	storage := memory{}
	s := newServingStore("self", storage, nil)
	s.agent.url = agent.URL
	s.local.add(background, ringSet, "old", "0")
	s.local.merge(background, testPeer.Keyspace, []Row{{Key: "apple", Version: "1"}})
	err := s.drop(background, task{Epoch: testPeer.Epoch})
	if kept := storage.newerKeys(nil); !hasCode(err, foreignRingCode) || len(kept) != 1 {
		t.Errorf("the storage has %v after %v", kept, err)
	}
}
