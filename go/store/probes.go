package store

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"sync"
)

// A probe is an event of GET /v1/store/probes. By its answer, the agent tells a store that works from
// one that is only connected.
type probe struct {
	ID    string
	Write bool
}

type probeAnswer struct {
	Serving  bool     `json:"serving"`
	AheadAt  int64    `json:"aheadAt,omitempty"`
	Unlisted []string `json:"unlisted,omitempty"`
}

// answerProbes reconnects without waiting for the storage, so that a store that hangs still subscribes
// to a restarted agent.
func (s *Store) answerProbes(ctx context.Context) error {
	var workers sync.WaitGroup
	defer workers.Wait()
	return s.retry(ctx, "subscribe to the probes", func(ctx context.Context) error {
		return s.followProbes(ctx, &workers)
	})
}

// followProbes answers the probes of one connection. Each ends the retries of the one before.
func (s *Store) followProbes(ctx context.Context, workers *sync.WaitGroup) error {
	cancelPrevious := func() {}
	defer func() { cancelPrevious() }()
	return s.agent.follow(ctx, "/v1/store/probes", func(_ string, data []byte) error {
		var p probe
		if err := json.Unmarshal(data, &p); err != nil {
			return err
		}
		cancelPrevious()
		ctx, cancel := context.WithCancel(ctx)
		cancelPrevious = cancel
		workers.Go(func() {
			// An error that ends the retries also ends Run, at the next report.
			_ = s.retry(ctx, "answer a probe", func(ctx context.Context) error { return s.answer(ctx, p) })
		})
		return nil
	})
}

func (s *Store) answer(ctx context.Context, p probe) error {
	if err := s.local.probe(ctx, p.Write); err != nil {
		return err
	}
	answer := probeAnswer{Serving: s.routing.hostID() != "", AheadAt: s.binding.aheadAt.Load()}
	answer.Unlisted, _ = s.unlistedKeyspaces.Load().([]string)
	return s.agent.call(ctx, http.MethodPost, "/v1/store/probes/"+url.PathEscape(p.ID), answer, nil)
}

// probe returns once the storage has completed a read and, if asked, a write that changes a row.
func (l *localRows) probe(ctx context.Context, shouldWrite bool) error {
	entries, err := l.list(ctx, probeSet)
	if err != nil || !shouldWrite {
		return err
	}
	// The first write finds no count.
	count, _ := strconv.ParseInt(versionsOf(entries).byKey()["count"], 10, 64)
	// A count is stored as a version, so a higher one must sort later.
	return l.add(ctx, probeSet, "count", fmt.Sprintf("%020d", count+1))
}
