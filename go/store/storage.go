package store

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"sync"
)

// Row is one version of a key.
type Row struct {
	// Token is the key's position on the ring.
	Token int64  `json:"token,string"`
	Key   string `json:"key"`
	// Version is an ASCII string. Of two versions, the one that sorts later is newer.
	Version string `json:"version"`
	// Value is nil for a deleted key. Storage must keep nil and empty values apart.
	Value []byte `json:"value"`
}

// Storage holds the rows of one node, at most one per keyspace and key. Its methods are called
// concurrently. The library keeps its own state, such as the store's ID, in the keyspace "@system".
//
// If it also has a method Size() int64, that size in bytes is reported to the agent.
type Storage interface {
	// Scan returns the first limit rows with first <= Token <= last, ordered by token.
	Scan(keyspace string, first, last int64, limit int) ([]Row, error)
	// Merge durably stores each row, unless its key has the same or a newer version.
	Merge(keyspace string, rows []Row) error
	// Delete durably removes each row, unless its key now has another version.
	Delete(keyspace string, rows []Row) error
}

// Transport passes a message to Handle of the store at address, and returns its result. It must
// return when ctx ends. Stores trust each other's messages, so authenticate the sender.
type Transport func(ctx context.Context, address string, message []byte) ([]byte, error)

const (
	pageRows       = 256
	systemKeyspace = "@system"
)

// A nameSet is stored as the keys of the system keyspace's rows at one token.
type nameSet int64

const (
	idSet nameSet = iota
	keyspaceSet
	streamedSet
)

type page struct {
	Rows []Row `json:"rows,omitempty"`
	// Next is the token at which the next page starts, or nil on the last page.
	Next *int64 `json:"next,string,omitempty"`
}

// localRows adds paging and the library's own durable state to the builder's storage.
type localRows struct {
	storage Storage
	// listedKeyspaces holds the keyspaces that are known to be in keyspaceSet.
	listedKeyspaces sync.Map
}

// loadID returns the store's ID. It is kept with the rows, so a store that loses them gets a new one.
func (l *localRows) loadID() (string, error) {
	ids, err := l.list(idSet)
	if err != nil {
		return "", err
	}
	if len(ids) > 0 {
		return ids[0], nil
	}
	id := randomID()
	return id, l.add(idSet, id)
}

// find returns the row of a key, or no rows.
func (l *localRows) find(keyspace string, token int64, key string) ([]Row, error) {
	found, err := l.readPage(keyspace, interval{token, token})
	for _, row := range found.Rows {
		if row.Key == key {
			return []Row{row}, nil
		}
	}
	return nil, err
}

// readPage ends a page between two tokens, because several keys can have the same one.
func (l *localRows) readPage(keyspace string, tokens interval) (page, error) {
	for limit := pageRows; ; limit *= 2 {
		rows, err := l.storage.Scan(keyspace, tokens.first, tokens.last, limit)
		if err != nil {
			return page{}, err
		}
		if len(rows) < limit {
			return page{Rows: rows}, nil
		}
		next := rows[limit-1].Token
		for end := limit - 1; end > 0; end-- {
			if rows[end-1].Token < next {
				return page{Rows: rows[:end], Next: &next}, nil
			}
		}
	}
}

func (l *localRows) merge(keyspace string, rows []Row) error {
	// Storage cannot list its keyspaces, and cleanup must find those that were dropped.
	if _, isListed := l.listedKeyspaces.Load(keyspace); !isListed {
		if err := l.add(keyspaceSet, keyspace); err != nil {
			return err
		}
		l.listedKeyspaces.Store(keyspace, true)
	}
	return l.storage.Merge(keyspace, rows)
}

func (l *localRows) list(set nameSet) ([]string, error) {
	found, err := l.readPage(systemKeyspace, interval{int64(set), int64(set)})
	var names []string
	for _, row := range found.Rows {
		names = append(names, row.Key)
	}
	return names, err
}

func (l *localRows) add(set nameSet, name string) error {
	return l.storage.Merge(systemKeyspace, systemRows(set, name))
}

func (l *localRows) remove(set nameSet, names ...string) error {
	if len(names) == 0 {
		return nil
	}
	for _, name := range names {
		l.listedKeyspaces.Delete(name)
	}
	return l.storage.Delete(systemKeyspace, systemRows(set, names...))
}

func systemRows(set nameSet, names ...string) []Row {
	var rows []Row
	for _, name := range names {
		rows = append(rows, Row{Token: int64(set), Key: name, Version: "0"})
	}
	return rows
}

// forEachPage visits the non-empty pages of the intervals.
func forEachPage(intervals []interval, read func(interval) (page, error), visit func([]Row) error) error {
	for _, rest := range intervals {
		for {
			found, err := read(rest)
			if err == nil && len(found.Rows) > 0 {
				err = visit(found.Rows)
			}
			if err != nil {
				return err
			}
			if found.Next == nil {
				break
			}
			rest.first = *found.Next
		}
	}
	return nil
}

func randomID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id[:])
}
