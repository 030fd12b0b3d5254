package store

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"testing"
)

// answerOneProbe lets the store follow an agent that sends one probe, and returns its answer.
func answerOneProbe(s *Store, shouldWrite bool) probeAnswer {
	answers := make(chan probeAnswer, 1)
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/v1/store/probes/7" {
			var answer probeAnswer
			json.NewDecoder(r.Body).Decode(&answer)
			answers <- answer
			return
		}
		fmt.Fprintf(w, "event: probe\ndata: {\"id\":\"7\",\"write\":%t}\n\n", shouldWrite)
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	}))
	defer agent.Close()
	s.agent.url = agent.URL
	ctx, cancel := context.WithCancel(background)
	ended := make(chan error)
	go func() { ended <- s.answerProbes(ctx) }()
	answer := <-answers
	cancel()
	<-ended
	return answer
}

func TestOnlyAProbeThatAsksForAWriteChangesTheStorage(t *testing.T) {
	storage := memory{}
	s := newServingStore("self", storage, nil)
	for _, shouldWrite := range []bool{false, true, false, true} {
		before := fmt.Sprint(storage)
		answer := answerOneProbe(s, shouldWrite)
		if hasChanged := fmt.Sprint(storage) != before; !answer.Serving || hasChanged != shouldWrite {
			t.Errorf("a probe with write %t gives %v, and leaves %v", shouldWrite, answer, storage)
		}
	}
}

func TestAStoreReportsThatItIsAheadUntilItsAgentHasCaughtUp(t *testing.T) {
	s := New(Config{Storage: memory{}})
	s.local.add(background, ringSet, "own", fmt.Sprintf("%020d", 5))
	for _, each := range []struct{ epoch, aheadAt int64 }{{4, 5}, {5, 0}} {
		s.binding.check(background, agentRing{ClusterID: "own", Epoch: each.epoch})
		if answer := answerOneProbe(s, false); answer.Serving || answer.AheadAt != each.aheadAt {
			t.Errorf("beside epoch %d, the answer is %v", each.epoch, answer)
		}
	}
}

// test/store/range-tasks.test.ts does the same.
func TestOnlyDroppedKeyspacesAreDeletedAndOtherUnlistedOnesAreReported(t *testing.T) {
	storage := memory{}
	s := newServingStore("self", storage, nil)
	rows := []Row{{Key: "apple", Version: "1"}}
	for _, label := range []string{"shop@2", "shop@4", "shop@6", "emptied@3"} {
		s.local.merge(background, label, rows)
	}
	storage.Delete("emptied@3", rows)
	err := s.dropKeyspaces(background, task{Epoch: testPeer.Epoch, Keyspaces: []string{"shop@6"}, Dropped: []string{"shop@4"}})
	for label, expected := range map[string]bool{"shop@2": true, "shop@4": false, "shop@6": true} {
		if _, isKept := storage[[2]string{label, "apple"}]; err != nil || isKept != expected {
			t.Errorf("%s is kept: %t, after %v", label, isKept, err)
		}
	}
	if unlisted := answerOneProbe(s, false).Unlisted; !reflect.DeepEqual(unlisted, []string{"shop@2"}) {
		t.Errorf("the store reports %v", unlisted)
	}
}
