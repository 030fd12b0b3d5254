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
// It must take keys of 255 bytes and values of 1 MiB. If it cannot keep a longer one unchanged, Merge must fail.
//
// If it also has a method Size() int64 or Size() (int64, error), that size in bytes is reported to
// the agent.
type Storage interface {
	// Scan returns the first limit rows with first <= Token <= last, ordered by token. Fewer
	// means that the interval ends.
	Scan(keyspace string, first, last int64, limit int) ([]Row, error)
	// Merge durably stores each row, unless its key has the same or a newer version.
	Merge(keyspace string, rows []Row) error
	// Delete durably removes each row, unless its key now has another version.
	Delete(keyspace string, rows []Row) error
}

// ContextStorage is a Storage whose calls can be cancelled. The library then calls these methods
// instead. A write must not take effect after its call has returned.
type ContextStorage interface {
	Storage
	ScanContext(ctx context.Context, keyspace string, first, last int64, limit int) ([]Row, error)
	MergeContext(ctx context.Context, keyspace string, rows []Row) error
	DeleteContext(ctx context.Context, keyspace string, rows []Row) error
}

// plainStorage is a ContextStorage that ignores the context.
type plainStorage struct{ Storage }

func (p plainStorage) ScanContext(_ context.Context, keyspace string, first, last int64, limit int) ([]Row, error) {
	return p.Scan(keyspace, first, last, limit)
}

func (p plainStorage) MergeContext(_ context.Context, keyspace string, rows []Row) error {
	return p.Merge(keyspace, rows)
}

func (p plainStorage) DeleteContext(_ context.Context, keyspace string, rows []Row) error {
	return p.Delete(keyspace, rows)
}

func withContext(storage Storage) ContextStorage {
	if cancellable, ok := storage.(ContextStorage); ok {
		return cancellable
	}
	return plainStorage{storage}
}

// Transport passes a message to Handle of the store at address, and returns its result. It must
// return when ctx ends. Stores trust each other's messages, so authenticate the sender. It must take
// messages and replies of 1400 KiB, and fail rather than change a longer one.
type Transport func(ctx context.Context, address string, message []byte) ([]byte, error)

const (
	minScanRows     = 4
	initialScanRows = 32
	systemKeyspace  = "@system"
)

// A nameSet is stored as the keys of the system keyspace's rows at one token.
type nameSet int64

const (
	idSet nameSet = iota
	keyspaceSet
	streamedSet
	ringSet
	hostSet
	probeSet
)

// localRows adds paging and the library's own durable state to the builder's storage.
type localRows struct {
	storage ContextStorage
	// listedKeyspaces holds the keyspaces that are known to be in keyspaceSet.
	listedKeyspaces sync.Map
	// scanLimits holds how many rows are expected to fill a page, by keyspace. Scan has no limit in bytes.
	scanLimits sync.Map
	roundCache roundCache
}

// loadID returns the store's ID. It is kept with the rows, so a store that loses them gets a new one.
func (l *localRows) loadID(ctx context.Context) (string, error) {
	ids, err := l.list(ctx, idSet)
	if err != nil {
		return "", err
	}
	if len(ids) > 0 {
		return ids[0].Key, nil
	}
	id := randomID()
	return id, l.add(ctx, idSet, id, "0")
}

// find returns the row of a key, or no rows.
func (l *localRows) find(ctx context.Context, keyspace string, token int64, key string) ([]Row, error) {
	found, err := l.scanWholeTokens(ctx, keyspace, interval{token, token}, maxPageRows)
	return filter(found.rows, func(row Row) bool { return row.Key == key }), err
}

// readPage returns the first rows of an interval: those that fit in a message, or those of one token.
func (l *localRows) readPage(ctx context.Context, source header, tokens interval) (scannedPage, error) {
	if source.Round == "" {
		found, err := l.scanPage(ctx, source.Keyspace, tokens)
		found = found.trimToMessage()
		return scannedPage{found, rowBytes(found.rows)}, err
	}
	scannedBytes := 0
	found, err := l.roundCache.read(source.roundID(), tokens, func() (localPage, error) {
		scanned, err := l.scanPage(ctx, source.Keyspace, tokens)
		scannedBytes = rowBytes(scanned.rows)
		return scanned, err
	})
	return scannedPage{found.trimToMessage(), scannedBytes}, err
}

// scanPage scans about as many rows as fit in a message.
func (l *localRows) scanPage(ctx context.Context, keyspace string, tokens interval) (localPage, error) {
	limit := initialScanRows
	if stored, ok := l.scanLimits.Load(keyspace); ok {
		limit = stored.(int)
	}
	found, err := l.scanWholeTokens(ctx, keyspace, tokens, limit)
	if len(found.rows) > 0 {
		fitting := 1 + (len(found.rows)*maxPageBytes-1)/encodedBytes(found.rows...)
		// The limit rises gradually, because a few small rows say little about the next ones.
		l.scanLimits.Store(keyspace, max(minScanRows, min(fitting+1, 2*limit, maxPageRows)))
	}
	return found, err
}

// scanWholeTokens ends a page between two tokens, because several keys can have the same one.
func (l *localRows) scanWholeTokens(ctx context.Context, keyspace string, tokens interval, limit int) (localPage, error) {
	for ; ; limit *= 2 {
		rows, err := l.storage.ScanContext(ctx, keyspace, tokens.First, tokens.Last, limit)
		if err != nil {
			return localPage{}, err
		}
		found := localPage{tokens, rows}
		if len(rows) < limit {
			return found, nil
		}
		if next := rows[limit-1].Token; rows[0].Token != next {
			return found.endAt(next), nil
		}
	}
}

// forEachPage visits the consecutive pages of an interval.
func (l *localRows) forEachPage(ctx context.Context, source header, rest interval, visit func(scannedPage) error) error {
	for {
		found, err := l.readPage(ctx, source, rest)
		if err == nil {
			err = visit(found)
		}
		if err != nil || found.Last == rest.Last {
			return err
		}
		rest.First = found.Last + 1
	}
}

// mergeInRound stores rows that a round has fetched, and shows them to the rest of that round.
func (l *localRows) mergeInRound(ctx context.Context, source header, rows []Row) error {
	err := l.merge(ctx, source.Keyspace, rows)
	if err == nil {
		l.roundCache.update(source.roundID(), rows)
	}
	return err
}

func (l *localRows) merge(ctx context.Context, keyspace string, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	// Storage cannot list its keyspaces, and cleanup must find those that were dropped.
	if _, isListed := l.listedKeyspaces.Load(keyspace); !isListed {
		if err := l.add(ctx, keyspaceSet, keyspace, "0"); err != nil {
			return err
		}
		l.listedKeyspaces.Store(keyspace, true)
	}
	return l.storage.MergeContext(ctx, keyspace, rows)
}

func (l *localRows) delete(ctx context.Context, keyspace string, rows []Row) error {
	if len(rows) == 0 {
		return nil
	}
	return l.storage.DeleteContext(ctx, keyspace, rows)
}

// list returns the names in a set as keys, each with the highest version that was added.
func (l *localRows) list(ctx context.Context, set nameSet) ([]Row, error) {
	found, err := l.scanWholeTokens(ctx, systemKeyspace, interval{int64(set), int64(set)}, maxPageRows)
	return found.rows, err
}

func (l *localRows) listNames(ctx context.Context, set nameSet) (names []string, _ error) {
	entries, err := l.list(ctx, set)
	for _, entry := range entries {
		names = append(names, entry.Key)
	}
	return names, err
}

func (l *localRows) add(ctx context.Context, set nameSet, name, version string) error {
	return l.storage.MergeContext(ctx, systemKeyspace, []Row{{Token: int64(set), Key: name, Version: version}})
}

// remove takes entries that list has returned.
func (l *localRows) remove(ctx context.Context, entries ...Row) error {
	for _, entry := range entries {
		l.listedKeyspaces.Delete(entry.Key)
		l.scanLimits.Delete(entry.Key)
	}
	return l.delete(ctx, systemKeyspace, entries)
}

func randomID() string {
	var id [16]byte
	if _, err := rand.Read(id[:]); err != nil {
		panic(err)
	}
	return hex.EncodeToString(id[:])
}
