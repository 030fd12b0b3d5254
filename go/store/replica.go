package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// A request is a message between stores. The TypeScript library uses the same format.
type request struct {
	// Kind is "read" (Token, Key), "write" (Rows), "scan" (First, Last) or "handover" (Rows).
	Kind     string `json:"kind"`
	To       string `json:"to"`
	Epoch    int64  `json:"epoch"`
	Keyspace string `json:"keyspace"`
	Token    int64  `json:"token,string"`
	Key      string `json:"key"`
	First    int64  `json:"first,string"`
	Last     int64  `json:"last,string"`
	Rows     []Row  `json:"rows,omitempty"`
}

type reply struct {
	page
	// Error says why the request was rejected or failed.
	Error string `json:"error,omitempty"`
}

// Handle answers a message that another store has passed to its Transport.
func (s *Store) Handle(message []byte) []byte {
	var received request
	var result reply
	err := json.Unmarshal(message, &received)
	if err == nil {
		result.page, err = s.serve(received)
	}
	if err != nil {
		result = reply{Error: cmp.Or(err.Error(), "storage failed")}
	}
	encoded, _ := json.Marshal(result) // Every reply can be encoded.
	return encoded
}

// serve applies the epoch checks of docs/own-data.md.
func (s *Store) serve(r request) (page, error) {
	hostID := s.routing.servingHostID.Load()
	if hostID == nil {
		return page{}, errNotServing
	}
	if r.To != *hostID {
		return page{}, errors.New("another store has this address now")
	}
	if err := s.routing.reach(r.Epoch); err != nil {
		return page{}, err
	}
	switch r.Kind {
	case "read":
		var result page
		err := s.whileReplica(r, []Row{{Token: r.Token}}, func() (err error) {
			result.Rows, err = s.local.find(r.Keyspace, r.Token, r.Key)
			return err
		})
		return result, err
	case "write":
		return page{}, s.whileReplica(r, r.Rows, func() error { return s.local.merge(r.Keyspace, r.Rows) })
	case "scan":
		return s.local.readPage(r.Keyspace, interval{r.First, r.Last})
	case "handover":
		return page{}, s.routing.atEpoch(r.Epoch, func() error { return s.local.merge(r.Keyspace, r.Rows) })
	}
	return page{}, fmt.Errorf("unknown request %q", r.Kind)
}

// whileReplica checks the routes again after work. Meanwhile, a stream may have started and missed
// the write, or the range may have been dropped.
func (s *Store) whileReplica(r request, rows []Row, work func() error) error {
	if err := s.checkRoutes(r, rows); err != nil {
		return err
	}
	if err := work(); err != nil {
		return err
	}
	return s.checkRoutes(r, rows)
}

func (s *Store) checkRoutes(r request, rows []Row) error {
	table := s.routing.table.Load()
	if r.Keyspace != table.Keyspace {
		return errors.New("the store serves another keyspace")
	}
	for _, row := range rows {
		route, err := table.find(row.Token)
		if err != nil {
			return err
		}
		if r.Epoch < route.Since {
			return fmt.Errorf("the range has changed in epoch %d", route.Since)
		}
		replicas := route.Reads
		if r.Kind == "write" {
			replicas = slices.Concat(route.Writes...)
		}
		if !slices.Contains(replicas, r.To) {
			return errors.New("the store is not a replica of the key")
		}
	}
	return nil
}

// call sends a request to a store, and fails unless it was served.
func (s *Store) call(ctx context.Context, address string, r request) (page, error) {
	if hostID := s.routing.servingHostID.Load(); hostID != nil && *hostID == r.To {
		return s.serve(r)
	}
	result, err := s.send(ctx, address, r)
	if err != nil {
		s.isAddressInDoubt.Store(true)
		return page{}, fmt.Errorf("store %s: %w", cmp.Or(address, r.To), err)
	}
	return result, nil
}

func (s *Store) send(ctx context.Context, address string, r request) (page, error) {
	if address == "" {
		return page{}, errors.New("its address is not known yet")
	}
	message, _ := json.Marshal(r) // Every request can be encoded.
	response, err := s.config.Send(ctx, address, message)
	if err != nil {
		return page{}, err
	}
	var result reply
	if err := json.Unmarshal(response, &result); err != nil {
		return page{}, err
	}
	if result.Error != "" {
		return page{}, errors.New(result.Error)
	}
	return result.page, nil
}
