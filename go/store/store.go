// Package store turns your own storage into a replicated key-value store beside a Murmuration agent
// with --external-data. You supply scan, merge and delete, and a transport. The package does tokens,
// routes, epochs, quorums, streaming, catching up and cleanup.
//
// A store serves all keyspaces of the ring. Reads and writes are linearizable. A replica that has
// missed writes catches up by itself. Tombstones are never purged.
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
	"reflect"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	retryDelay = 500 * time.Millisecond
	// reportInterval is how often the size is reported, and the other stores' addresses are fetched.
	reportInterval = 10 * time.Second
	// pollInterval is how often missed writes are passed on and pulled, and progress is reported.
	pollInterval = time.Second
)

// Config describes one node of a store. Keyspace, Address, Storage and Send are required.
type Config struct {
	// Agent is the API of this node's agent, as HOST:PORT or a URL. The default is 127.0.0.1:7980.
	Agent string
	// Token is an API token with the role "rows", if the agent requires one.
	Token string
	// HTTPClient reaches the agent, for example with a private CA. It must have no Timeout.
	HTTPClient *http.Client
	// Keyspace is the keyspace of the store's own methods. Store.Keyspace gives the others.
	Keyspace string
	// Address is where other stores reach this one, in the form that Send takes.
	Address string
	Storage Storage
	Send    Transport
	// OnError receives the errors of background work, which is retried. The default logs them.
	OnError func(error)
	// OnRemoved is called if the store sees that its node was decommissioned, removed or replaced. The
	// agent then stops, so end Run. The default passes an error to OnError.
	OnRemoved func()
}

// Validate returns the error with which Run would reject this Config.
func (c Config) Validate() error {
	if c.Keyspace == "" || c.Address == "" || c.Storage == nil || c.Send == nil {
		return errors.New("the Config needs a Keyspace, an Address, a Storage and Send")
	}
	return nil
}

// Store is one node of a replicated store. Its methods may be called concurrently.
type Store struct {
	config           Config
	agent            agentClient
	local            localRows
	binding          ringBinding
	routing          routing
	missed           missedWrites
	throttle         throttle
	isAddressInDoubt atomic.Bool
	// streams holds the streamStatus of each running stream.
	streams sync.Map
	// unreachable holds the replicaID of each replica that was up, but did not take its last notice.
	unreachable sync.Map
	// lastErrors holds the last error message of each kind of background work.
	lastErrors sync.Map
	// removedHostID is the ID that the store has seen leave the ring.
	removedHostID atomic.Value
	// unlistedKeyspaces holds the labels that the last cleanup kept, although the ring does not list them.
	unlistedKeyspaces atomic.Value
}

// startedStores holds the last store of this process that was started for each agent, by its URL.
var startedStores = struct {
	sync.Mutex
	byAgent map[string]startedStore
}{byAgent: map[string]startedStore{}}

type startedStore struct {
	address string
	running context.Context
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
	if config.OnRemoved == nil {
		config.OnRemoved = func() { config.OnError(errors.New("this node has left the ring for good: stop its store")) }
	}
	s := &Store{config: config}
	s.agent = agentClient{agentURL, config.Token, cmp.Or(config.HTTPClient, http.DefaultClient)}
	s.local.storage = withContext(config.Storage)
	s.binding.local, s.binding.fetchHostID = &s.local, s.fetchHostID
	s.routing.fetch = s.fetchRoutes
	s.routing.table.Store(&routeTable{})
	return s
}

// Run follows the agent, streams and drops ranges, and catches up, until ctx ends. It waits for an
// agent that is not running. If the storage has lost this node's data, it returns the AgentError
// "store.changed", and if it belongs to another ring, "store.foreign". It fails if this process already
// runs a store with another address for the agent.
func (s *Store) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := s.config.Validate(); err != nil {
		return err
	}
	if err := s.claimAgent(ctx); err != nil {
		return err
	}
	s.binding.reset()
	if err := s.runChecksIfAsked(ctx); err != nil {
		return err
	}
	id, err := s.local.loadID(ctx)
	if err != nil {
		return err
	}
	loops := map[string]func(context.Context) error{
		"follow the ring":       func(ctx context.Context) error { return s.followRecords(ctx, id) },
		"report to the agent":   func(ctx context.Context) error { return s.reportPeriodically(ctx, id) },
		"follow the tasks":      s.followTasks,
		"answer the probes":     s.answerProbes,
		"report progress":       s.poll(s.progressReporter()),
		"pass on missed writes": s.poll(s.notifyReplicas),
		"fetch missed writes":   s.poll(s.pullMissed),
	}
	results := make(chan error)
	for what, loop := range loops {
		go func() { results <- s.retry(ctx, what, loop) }()
	}
	for range loops {
		err = cmp.Or(err, <-results)
		cancel()
	}
	s.routing.servingHostID.Store(nil)
	return err
}

// claimAgent exists because an agent knows one ID and one address. It would take a second store for
// one that has lost its data.
func (s *Store) claimAgent(running context.Context) error {
	startedStores.Lock()
	defer startedStores.Unlock()
	other, ok := startedStores.byAgent[s.agent.url]
	if ok && other.running.Err() == nil && other.address != s.config.Address {
		return errors.New("an agent takes only one store, and this process already runs one for it: call Keyspace of that store for another keyspace")
	}
	startedStores.byAgent[s.agent.url] = startedStore{s.config.Address, running}
	return nil
}

// fetchRoutes returns the routes of all keyspaces, and fetches equal ones once. It starts again if the
// epoch changes between two responses.
func (s *Store) fetchRoutes(ctx context.Context) (*routeTable, error) {
	var cluster struct {
		agentRing
		// ServedLike names a keyspace with the same routes at this epoch.
		Keyspaces []struct{ Name, Label, ServedLike string }
	}
	if err := s.agent.call(ctx, http.MethodGet, "/v1/cluster", nil, &cluster); err != nil {
		return nil, err
	}
	if err := s.binding.check(ctx, cluster.agentRing); err != nil {
		if hasCode(err, agentBehindCode) {
			// The record with which the agent catches up lets the store serve again.
			s.routing.servingHostID.Store(nil)
		}
		return nil, err
	}
	epoch, fetched, all := cluster.Epoch, map[string]keyspaceRoutes{}, []*keyspaceRoutes{}
	for _, keyspace := range cluster.Keyspaces {
		source := keyspace.ServedLike
		routes, ok := fetched[source]
		if !ok {
			if err := s.agent.call(ctx, http.MethodGet, "/v1/ranges?keyspace="+url.QueryEscape(source), nil, &routes); err != nil {
				return nil, err
			}
			if len(fetched) > 0 && routes.Epoch != epoch {
				return s.fetchRoutes(ctx)
			}
			epoch, fetched[source] = routes.Epoch, routes
		}
		if source != keyspace.Name {
			// Which routes are equal is known only for the epoch of the cluster's report.
			if epoch != cluster.Epoch {
				return s.fetchRoutes(ctx)
			}
			routes.Name, routes.Label = keyspace.Name, keyspace.Label
		}
		all = append(all, &routes)
	}
	return newRouteTable(epoch, all), nil
}

func (s *Store) followRecords(ctx context.Context, id string) error {
	return s.agent.follow(ctx, "/v1/watch", func(_ string, data []byte) error {
		var record struct {
			Generation int64
			Banned     []peer
		}
		if err := json.Unmarshal(data, &record); err != nil {
			return err
		}
		self := s.routing.hostID()
		if slices.ContainsFunc(record.Banned, func(node peer) bool { return node.HostID == self }) {
			// The ID is also banned if the agent has replaced itself, and has a new one.
			current, err := s.fetchHostID(ctx)
			if (err != nil || current == self) && s.removedHostID.Swap(self) != self {
				s.config.OnRemoved()
			}
		}
		if err := s.routing.enterGeneration(ctx, record.Generation); err != nil {
			return err
		}
		return s.adoptEpoch(ctx, id)
	})
}

func (s *Store) reportPeriodically(ctx context.Context, id string) error {
	for lastReport := time.Now(); sleep(ctx, retryDelay); {
		s.local.roundCache.expire(time.Now())
		var err error
		isAddressInDoubt := s.isAddressInDoubt.Swap(false)
		if time.Since(lastReport) >= reportInterval && s.routing.hostID() != "" {
			err = s.adoptEpoch(ctx, id)
			lastReport = time.Now()
		} else if isAddressInDoubt {
			err = s.routing.refresh()
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// adoptEpoch enforces the current routes first, because movements advance as soon as they are reported.
func (s *Store) adoptEpoch(ctx context.Context, id string) error {
	// An agent that loses its directory returns with another host ID.
	hostID, err := s.fetchHostID(ctx)
	if err != nil {
		return err
	}
	if err := s.adoptThroughput(ctx); err != nil {
		return err
	}
	report := map[string]any{"id": id, "address": s.config.Address}
	s.report(ctx, "measure the size", s.addSize(report))
	if err := s.routing.refresh(); err != nil {
		return err
	}
	report["epoch"] = s.routing.table.Load().Epoch
	if err := s.agent.call(ctx, http.MethodPut, "/v1/store", report, nil); err != nil {
		return err
	}
	if err := s.binding.save(ctx, hostID); err != nil {
		return err
	}
	s.routing.servingHostID.Store(&hostID)
	return nil
}

func (s *Store) fetchHostID(ctx context.Context) (string, error) {
	var info struct{ HostID string }
	err := s.agent.call(ctx, http.MethodGet, "/v1/info", nil, &info)
	return info.HostID, err
}

func (s *Store) adoptThroughput(ctx context.Context) error {
	var live struct {
		Settings []struct {
			Name  string
			Value any
		}
	}
	err := s.agent.call(ctx, http.MethodGet, "/v1/settings", nil, &live)
	for _, setting := range live.Settings {
		if mibPerSecond, ok := setting.Value.(float64); ok && setting.Name == "copyRate" {
			s.throttle.setRate(mibPerSecond * (1 << 20))
		}
	}
	return err
}

func (s *Store) addSize(report map[string]any) error {
	switch storage := s.config.Storage.(type) {
	case interface{ Size() int64 }:
		report["bytes"] = storage.Size()
	case interface{ Size() (int64, error) }:
		size, err := storage.Size()
		if err != nil {
			return err
		}
		report["bytes"] = size
	default:
		if reflect.ValueOf(storage).MethodByName("Size").IsValid() {
			return errors.New("the method Size of the Storage must return int64, or (int64, error)")
		}
	}
	return nil
}

// progressReporter returns a function that reports the streams and missed writes, while there are any.
func (s *Store) progressReporter() func(context.Context) error {
	hasReportedWork := true
	return func(ctx context.Context) error {
		streams, behind, unreachable := []any{}, []string{}, []string{}
		s.streams.Range(func(_, status any) bool {
			streams = append(streams, status)
			return true
		})
		for _, entry := range s.missed.list() {
			behind = append(behind, entry.hostID)
			if _, isUnreachable := s.unreachable.Load(entry.replicaID); isUnreachable {
				unreachable = append(unreachable, entry.hostID)
			}
		}
		hasWork := len(streams)+len(behind) > 0
		if !hasWork && !hasReportedWork {
			return nil
		}
		report := map[string]any{"streams": streams, "behind": behind}
		if len(unreachable) > 0 {
			report["unreachable"] = unreachable
		}
		if err := s.agent.call(ctx, http.MethodPut, "/v1/store/progress", report, nil); err != nil {
			return err
		}
		hasReportedWork = hasWork
		return nil
	}
}

// poll returns a loop that does the work at intervals, while the store is serving, until it fails.
func (s *Store) poll(work func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		for sleep(ctx, pollInterval) {
			if s.routing.hostID() == "" {
				continue
			}
			if err := work(ctx); err != nil {
				return err
			}
		}
		return nil
	}
}

// retry repeats work until it succeeds or ctx ends.
func (s *Store) retry(ctx context.Context, what string, work func(context.Context) error) error {
	defer s.lastErrors.Delete(what)
	for {
		err := work(ctx)
		if hasCode(err, "store.changed", foreignRingCode) {
			return err
		}
		s.report(ctx, what, err)
		if err == nil || !sleep(ctx, retryDelay) {
			return nil
		}
	}
}

// report passes on the error of background work once, until it changes.
func (s *Store) report(ctx context.Context, what string, err error) {
	if err == nil {
		s.lastErrors.Delete(what)
		return
	}
	last, _ := s.lastErrors.Swap(what, err.Error())
	isRoutine := hasCode(err, "ring.none", "epoch.other") || s.removedHostID.Load() == s.routing.hostID()
	if ctx.Err() == nil && last != err.Error() && !isRoutine {
		s.config.OnError(fmt.Errorf("cannot %s yet, retrying: %w", what, err))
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
