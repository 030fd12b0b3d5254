// Package store turns your own storage into a replicated key-value store beside a Murmuration agent
// with --external-data. You supply scan, merge and delete, and a transport. The package does tokens,
// routes, epochs, quorums, streaming and cleanup.
//
// Reads and writes are linearizable. The store takes no part in repair, so tombstones are never purged.
package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"
)

const (
	retryDelay = 500 * time.Millisecond
	// reportInterval is how often the size is reported, and the other stores' addresses are fetched.
	reportInterval = 10 * time.Second
)

// Config describes one node of a store. Keyspace, Address, Storage and Send are required.
type Config struct {
	// Agent is the API of this node's agent, as HOST:PORT or a URL. The default is 127.0.0.1:7980.
	Agent string
	// Token is an API token with the role "rows", if the agent requires one.
	Token string
	// HTTPClient reaches the agent, for example with a private CA. It must have no Timeout.
	HTTPClient *http.Client
	Keyspace   string
	// Address is where other stores reach this one, in the form that Send takes.
	Address string
	Storage Storage
	Send    Transport
	// OnError receives the errors of background work, which is retried. The default logs them.
	OnError func(error)
}

// Store is one node of a replicated store. Its methods may be called concurrently.
type Store struct {
	config           Config
	agent            agentClient
	local            localRows
	routing          routing
	isAddressInDoubt atomic.Bool
}

// New returns a store that serves nothing until Run is called.
func New(config Config) *Store {
	agentURL := cmp.Or(strings.TrimSuffix(config.Agent, "/"), "127.0.0.1:7980")
	if !strings.Contains(agentURL, "://") {
		agentURL = "http://" + agentURL
	}
	if config.OnError == nil {
		config.OnError = func(err error) { log.Print(err) }
	}
	s := &Store{config: config}
	s.agent = agentClient{agentURL, config.Token, cmp.Or(config.HTTPClient, http.DefaultClient)}
	s.local.storage = config.Storage
	s.routing.fetch = s.fetchRoutes
	s.routing.table.Store(&routeTable{})
	return s
}

// Run follows the agent, and streams and drops ranges, until ctx ends. It waits for an agent that is
// not running. If the storage has lost this node's data, it returns the AgentError "store.changed".
func (s *Store) Run(ctx context.Context) error {
	if c := s.config; c.Keyspace == "" || c.Address == "" || c.Storage == nil || c.Send == nil {
		return errors.New("the Config needs a Keyspace, an Address, a Storage and Send")
	}
	id, err := s.local.loadID()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	loops := []func(context.Context) error{
		func(ctx context.Context) error { return s.followRecords(ctx, id) },
		func(ctx context.Context) error { return s.reportPeriodically(ctx, id) },
		s.followTasks,
	}
	results := make(chan error)
	for _, loop := range loops {
		go func() { results <- s.retry(ctx, "follow the agent", loop) }()
	}
	for range loops {
		err = cmp.Or(err, <-results)
		cancel()
	}
	s.routing.servingHostID.Store(nil)
	return err
}

func (s *Store) fetchRoutes(ctx context.Context) (*routeTable, error) {
	var table routeTable
	err := s.agent.call(ctx, http.MethodGet, "/v1/ranges?keyspace="+url.QueryEscape(s.config.Keyspace), nil, &table)
	table.index()
	return &table, err
}

func (s *Store) followRecords(ctx context.Context, id string) error {
	return s.agent.follow(ctx, "/v1/watch", func(_ string, data []byte) error {
		var record struct{ Generation int64 }
		if err := json.Unmarshal(data, &record); err != nil {
			return err
		}
		if err := s.routing.enterGeneration(ctx, record.Generation); err != nil {
			return err
		}
		return s.adoptEpoch(ctx, id)
	})
}

func (s *Store) reportPeriodically(ctx context.Context, id string) error {
	for lastReport := time.Now(); sleep(ctx, retryDelay); {
		isDue := s.isAddressInDoubt.Swap(false) || time.Since(lastReport) >= reportInterval
		if !isDue || s.routing.servingHostID.Load() == nil {
			continue
		}
		if err := s.adoptEpoch(ctx, id); err != nil {
			return err
		}
		lastReport = time.Now()
	}
	return nil
}

// adoptEpoch enforces the current routes first, because movements advance as soon as they are reported.
func (s *Store) adoptEpoch(ctx context.Context, id string) error {
	hostID := s.routing.servingHostID.Load()
	if hostID == nil {
		var info struct{ HostID string }
		if err := s.agent.call(ctx, http.MethodGet, "/v1/info", nil, &info); err != nil {
			return err
		}
		hostID = &info.HostID
	}
	if err := s.routing.refresh(); err != nil {
		return err
	}
	report := map[string]any{"epoch": s.routing.table.Load().Epoch, "id": id, "address": s.config.Address}
	if sized, ok := s.config.Storage.(interface{ Size() int64 }); ok {
		report["bytes"] = sized.Size()
	}
	if err := s.agent.call(ctx, http.MethodPut, "/v1/store", report, nil); err != nil {
		return err
	}
	s.routing.servingHostID.Store(hostID)
	return nil
}

// retry repeats work until it succeeds or ctx ends. It reports an error once, until it changes.
func (s *Store) retry(ctx context.Context, what string, work func(context.Context) error) error {
	for lastMessage := ""; ; {
		err := work(ctx)
		if err == nil || hasCode(err, "store.changed") {
			return err
		}
		if ctx.Err() == nil && err.Error() != lastMessage && !hasCode(err, "ring.none", "epoch.other") {
			s.config.OnError(fmt.Errorf("cannot %s yet, retrying: %w", what, err))
		}
		lastMessage = err.Error()
		if !sleep(ctx, retryDelay) {
			return nil
		}
	}
}

// sleep returns false if ctx ends first.
func sleep(ctx context.Context, duration time.Duration) bool {
	timer := time.NewTimer(duration)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return true
	}
}
