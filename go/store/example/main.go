// A replicated key-value store with an HTTP API. See docs/build-a-store.md.
package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log"
	"net/http"
	"os"
	"slices"
	"sync"

	"murmuration/store"
)

// engine keeps its rows in memory, and a log of all changes. Replace it with your own.
type engine struct {
	sync.Mutex
	rows map[[2]string]store.Row // By keyspace and key.
	log  *os.File
}

type change struct {
	Keyspace  string
	Rows      []store.Row
	IsRemoval bool
}

func (e *engine) Scan(keyspace string, first, last int64, limit int) (rows []store.Row, _ error) {
	e.Lock()
	defer e.Unlock()
	for id, row := range e.rows {
		if id[0] == keyspace && first <= row.Token && row.Token <= last {
			rows = append(rows, row)
		}
	}
	slices.SortFunc(rows, func(a, b store.Row) int { return cmp.Compare(a.Token, b.Token) })
	return rows[:min(limit, len(rows))], nil
}

func (e *engine) Merge(keyspace string, rows []store.Row) error {
	return e.commit(change{keyspace, rows, false})
}

func (e *engine) Delete(keyspace string, rows []store.Row) error {
	return e.commit(change{keyspace, rows, true})
}

func (e *engine) commit(c change) error {
	e.Lock()
	defer e.Unlock()
	if err := cmp.Or(json.NewEncoder(e.log).Encode(c), e.log.Sync()); err != nil {
		log.Fatal(err) // The log may end in half a change, which only a restart removes.
	}
	e.apply(c)
	return nil
}

func (e *engine) apply(c change) {
	for _, row := range c.Rows {
		id := [2]string{c.Keyspace, row.Key}
		if c.IsRemoval && row.Version == e.rows[id].Version {
			delete(e.rows, id)
		} else if !c.IsRemoval && row.Version > e.rows[id].Version {
			e.rows[id] = row
		}
	}
}

func openEngine(directory string) (*engine, error) {
	file, err := os.OpenFile(directory+"/changes.log", os.O_RDWR|os.O_CREATE|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	e := &engine{rows: map[[2]string]store.Row{}, log: file}
	decoder := json.NewDecoder(file)
	for c := (change{}); decoder.Decode(&c) == nil; c = (change{}) {
		e.apply(c)
	}
	return e, file.Truncate(decoder.InputOffset())
}

func send(ctx context.Context, address string, message []byte) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, "POST", address, bytes.NewReader(message))
	if err != nil {
		return nil, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	return io.ReadAll(response.Body)
}

func main() {
	engine, err := openEngine(cmp.Or(os.Getenv("STORE_DIR"), "."))
	if err != nil {
		log.Fatal(err)
	}
	listen := "127.0.0.1:" + cmp.Or(os.Getenv("STORE_PORT"), "9000")
	node := store.New(store.Config{
		Agent:    os.Getenv("MURMUR_API"),
		Keyspace: cmp.Or(os.Getenv("STORE_KEYSPACE"), "shop"),
		Address:  "http://" + listen + "/peer",
		Storage:  engine,
		Send:     send,
	})
	http.HandleFunc("POST /peer", func(w http.ResponseWriter, r *http.Request) {
		message, _ := io.ReadAll(r.Body) // Handle rejects an incomplete message.
		w.Write(node.Handle(message))
	})
	http.Handle("/", node.TestInterface())
	go func() { log.Fatal(http.ListenAndServe(listen, nil)) }()
	log.Fatal(node.Run(context.Background()))
}
