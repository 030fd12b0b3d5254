package store

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
)

// An interval that is one page on the sender differs if it has many more pages or rows here.
const (
	maxDigestedPages = 16
	maxDigestedRows  = 2 * maxPageRows
)

// A header names the store that a request is for, and the routes that the sender has used.
type header struct {
	To       string `json:"to"`
	Epoch    int64  `json:"epoch"`
	Keyspace string `json:"keyspace"`
	// Round names a round of catching up. Its reads share their scans, and may miss later writes.
	Round string `json:"round,omitempty"`
}

func (h header) roundID() string { return h.Keyspace + " " + h.Round }

// A request is a message between stores, as src/store/README.md describes it. The TypeScript library uses
// the same format.
type request struct {
	Kind string `json:"kind"`
	header
	Token int64  `json:"token,string"`
	Key   string `json:"key"`
	interval
	Rows []Row `json:"rows"`
	// Digests, and then Versions in some Buckets, say what the sender has in the interval.
	Digests   []byte       `json:"digests,omitempty"`
	Versions  *keyVersions `json:"versions,omitempty"`
	Buckets   []int        `json:"buckets,omitempty"`
	Intervals []interval   `json:"intervals,omitempty"`
	Text      string       `json:"text,omitempty"`
}

type reply struct {
	page
	// Differing lists the buckets whose digests differ.
	Differing *[]int `json:"differing,omitempty"`
	// Present lists the indexes of the offered versions that the receiver has, or has superseded.
	Present []int `json:"present,omitempty"`
	// PauseMs is how long to wait before the next page, so that the receiver keeps to its throughput.
	PauseMs int64 `json:"pauseMs,omitempty"`
	// Text is that of an "echo", and TextBytes its length as it arrived.
	Text      string `json:"text,omitempty"`
	TextBytes int    `json:"textBytes,omitempty"`
	// Error says why the request was rejected or failed.
	Error string `json:"error,omitempty"`
}

// A rejection is the error with which a store has replied.
type rejection string

func (r rejection) Error() string { return string(r) }

// Handle answers a message that another store has passed to its Transport.
func (s *Store) Handle(message []byte) []byte {
	return s.HandleContext(context.Background(), message)
}

// HandleContext is like Handle, and passes ctx on to a ContextStorage.
func (s *Store) HandleContext(ctx context.Context, message []byte) []byte {
	var received request
	var result reply
	err := json.Unmarshal(message, &received)
	if err == nil {
		result, err = s.serve(ctx, received)
	}
	if err != nil {
		result = reply{Error: cmp.Or(err.Error(), "storage failed")}
	}
	encoded, _ := json.Marshal(result) // Every reply can be encoded.
	return encoded
}

// serve applies the epoch checks of docs/own-data.md.
func (s *Store) serve(ctx context.Context, r request) (result reply, err error) {
	if r.Kind == "echo" {
		return reply{Text: r.Text, TextBytes: len(r.Text)}, nil
	}
	if hostID := s.routing.hostID(); hostID == "" {
		return reply{}, errNotServing
	} else if r.To != hostID {
		return reply{}, errors.New("another store has this address now")
	}
	if err := s.routing.reach(r.Epoch); err != nil {
		return reply{}, err
	}
	switch r.Kind {
	case "read":
		err = s.whileReplica(r, []Row{{Token: r.Token}}, func() (err error) {
			result.Rows, err = s.local.find(ctx, r.Keyspace, r.Token, r.Key)
			return err
		})
	case "write":
		err = s.whileReplica(r, r.Rows, func() error { return s.local.merge(ctx, r.Keyspace, r.Rows) })
	case "scan":
		result, err = s.serveScan(ctx, r)
	case "handover":
		// At another epoch, this store might delete the rows that the sender is about to delete.
		err = s.routing.atEpoch(r.Epoch, func() (err error) {
			result, err = s.serveHandover(ctx, r)
			return err
		})
	case "missed":
		for _, tokens := range r.Intervals {
			s.missed.add(r.To, r.Keyspace, tokens)
		}
	default:
		err = fmt.Errorf("unknown request %q", r.Kind)
	}
	return result, err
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
	table, err := s.routing.table.Load().keyspace(r.Keyspace)
	if err != nil {
		return err
	}
	for _, row := range rows {
		route := table.find(row.Token)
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

// serveScan returns the rows of one page that the sender lacks.
func (s *Store) serveScan(ctx context.Context, r request) (reply, error) {
	if r.Digests != nil {
		differing, scannedBytes, err := s.compareDigests(ctx, r)
		return reply{Differing: &differing, PauseMs: s.chargeMs(scannedBytes)}, err
	}
	if r.Buckets == nil || r.Versions == nil {
		return reply{}, errors.New("a scan needs digests, or buckets and versions")
	}
	local, err := s.local.readPage(ctx, r.header, r.interval)
	known := r.Versions.byKey()
	lacking := filter(selectBuckets(local.rows, r.Buckets), func(row Row) bool { return row.Version > known[row.Key] })
	found := page{lacking[:countFitting(lacking)], local.nextToken(r.interval)}
	if len(found.Rows) < len(lacking) {
		found.Next = &lacking[len(found.Rows)].Token
	}
	return reply{page: found, PauseMs: s.chargeMs(max(local.scannedBytes, rowBytes(found.Rows)))}, err
}

func (s *Store) chargeMs(byteCount int) int64 { return s.throttle.charge(byteCount).Milliseconds() }

// serveHandover says which of the sender's rows are here already, or stores those that are not.
func (s *Store) serveHandover(ctx context.Context, r request) (reply, error) {
	if r.Digests != nil {
		differing, _, err := s.compareDigests(ctx, r)
		return reply{Differing: &differing}, err
	}
	if r.Versions == nil {
		return reply{PauseMs: s.chargeMs(rowBytes(r.Rows))}, s.local.merge(ctx, r.Keyspace, r.Rows)
	}
	found, err := s.local.readPage(ctx, r.header, r.interval)
	stored := versionsOf(found.rows).byKey()
	result := reply{Next: found.nextToken(r.interval)}
	for i, offered := range *r.Versions {
		if offered[1] <= stored[offered[0]] {
			result.Present = append(result.Present, i)
		}
	}
	return result, err
}

var errTooLong = errors.New("the interval is too long to compare")

func (s *Store) compareDigests(ctx context.Context, r request) (differing []int, scannedBytes int, err error) {
	var ours digests
	pageCount, rowCount := 0, 0
	err = s.local.forEachPage(ctx, r.header, r.interval, func(found scannedPage) error {
		ours.add(found.rows)
		pageCount, rowCount, scannedBytes = pageCount+1, rowCount+len(found.rows), scannedBytes+found.scannedBytes
		if (pageCount >= maxDigestedPages || rowCount >= maxDigestedRows) && found.Last < r.Last {
			return errTooLong
		}
		return nil
	})
	if err == errTooLong {
		return allBuckets(), scannedBytes, nil
	}
	return ours.differingBuckets(r.Digests), scannedBytes, err
}

// call sends a request to the store that it names, and fails unless it was served. Errors name the
// node, because an address may contain credentials.
func (s *Store) call(ctx context.Context, r request) (reply, error) {
	if r.To == s.routing.hostID() {
		return s.serve(ctx, r)
	}
	node := s.routing.table.Load().nodes[r.To]
	result, err := s.send(ctx, node.Store.Address, r)
	if err != nil {
		s.isAddressInDoubt.Store(true)
		return reply{}, fmt.Errorf("store of %s: %w", cmp.Or(node.Name, r.To), err)
	}
	return result, nil
}

func (s *Store) send(ctx context.Context, address string, r request) (result reply, err error) {
	if address == "" {
		return reply{}, errors.New("its address is not known yet")
	}
	if r.Rows == nil {
		r.Rows = []Row{}
	}
	message, _ := json.Marshal(r) // Every request can be encoded.
	response, err := s.config.Send(ctx, address, message)
	if err == nil {
		err = json.Unmarshal(response, &result)
	}
	if err == nil && result.Error != "" {
		err = rejection(result.Error)
	}
	return result, err
}
