package main

import (
	cryptorand "crypto/rand"
	"encoding/base64"
	"fmt"
	"io"
	"math/rand"
	"slices"
	"strings"
	"time"
)

// Rewrites is the part of the rows workload that makes LevelDB flush and compact. It writes large
// rows many times each, beside slow backups and repair, and then deletes every other one. Each later
// read must find a row as it was left. The other clients write too little to create a table.
type Rewrites struct {
	c     *Cluster
	noise string
	// The rows whose writes were all acknowledged. Only one client uses these fields.
	settled []SettledRow
	reads   []RewriteRead
	groups  int
}

// SettledRow is a row that is not written again.
type SettledRow struct {
	Key string `json:"key"`
	// The start of the last value; empty for a deleted row.
	Version string `json:"version"`
}

// RewriteRead is a successful read of a settled row.
type RewriteRead struct {
	Row     SettledRow `json:"row"`
	Node    string     `json:"node"`
	Version string     `json:"version"`
	Call    int64      `json:"call"`
}

const (
	rewriteBytes    = 20_000
	rewriteVersions = 20
	rewriteGroup    = 20
	// Together, the groups fill ten write buffers.
	rewriteGroups = 20
	rewritePause  = 50 * time.Millisecond
	// These groups are written once. They are more than the sockets of a backup can buffer.
	baseGroups = 75
	backupTime = 45 * time.Second
)

// hasRewrites excludes runs with many agents, whose disks would take too much memory.
func (c *Cluster) hasRewrites() bool {
	o := c.options
	return o.kind == "rows" && !o.resize && c.datacenters == 1
}

func newRewrites(c *Cluster) *Rewrites {
	if !c.hasRewrites() {
		return nil
	}
	// LevelDB cannot compress random text.
	random := make([]byte, rewriteBytes*3/4)
	_, _ = cryptorand.Read(random)
	return &Rewrites{c: c, noise: base64.StdEncoding.EncodeToString(random)}
}

type batchResponse struct {
	Results []struct {
		Key, Value string
		Error      *struct{ Code string }
	}
}

// send returns the response to a batch, and whether all its rows succeeded.
func (w *Rewrites) send(node *Node, kind string, rows any) (batchResponse, bool) {
	var parsed batchResponse
	body := toJSON(map[string]any{kind: rows})
	ok := node.request("POST", api+"/v1/kv/judge?timeout=5000", body, 6*time.Second).decode(&parsed)
	for _, result := range parsed.Results {
		ok = ok && result.Error == nil
	}
	return parsed, ok
}

func (w *Rewrites) put(node *Node, keys []string, version string) bool {
	var rows [][]string
	for _, key := range keys {
		rows = append(rows, []string{key, version + " " + w.noise})
	}
	_, ok := w.send(node, "put", rows)
	return ok
}

func (w *Rewrites) nextKeys() []string {
	w.groups++
	keys := make([]string, rewriteGroup)
	for i := range keys {
		keys[i] = fmt.Sprintf("rewritten-%d-%d", w.groups, i)
	}
	return keys
}

func (w *Rewrites) prepare() {
	for range baseGroups {
		w.put(w.c.nodes[0], w.nextKeys(), "base")
	}
}

func (w *Rewrites) runWriter(rng *rand.Rand, done <-chan struct{}) {
	for !isDone(done) {
		if len(w.settled) < rewriteGroups*rewriteGroup {
			w.rewrite(rng, done)
		}
		// Lookups also make LevelDB compact, and a later compaction can undo a fault.
		w.readAll(pickNode(w.c, rng))
		if len(w.settled) >= rewriteGroups*rewriteGroup {
			sleepUnlessDone(done, 5*time.Second)
		}
	}
}

// rewrite abandons its rows after a failure, because that write may still take effect.
func (w *Rewrites) rewrite(rng *rand.Rand, done <-chan struct{}) {
	keys, version := w.nextKeys(), ""
	for i := range rewriteVersions {
		version = fmt.Sprintf("v%d", i+1)
		time.Sleep(rewritePause)
		if isDone(done) || !w.put(pickNode(w.c, rng), keys, version) {
			return
		}
	}
	if _, ok := w.send(pickNode(w.c, rng), "delete", keys[:rewriteGroup/2]); !ok {
		return
	}
	for i, key := range keys {
		row := SettledRow{Key: key}
		if i >= rewriteGroup/2 {
			row.Version = version
		}
		w.settled = append(w.settled, row)
	}
}

func (w *Rewrites) readAll(node *Node) {
	for rows := range slices.Chunk(w.settled, rewriteGroup) {
		if !w.read(node, rows) {
			return
		}
	}
}

func (w *Rewrites) read(node *Node, rows []SettledRow) (ok bool) {
	var keys []string
	for _, row := range rows {
		keys = append(keys, row.Key)
	}
	call := now()
	parsed, ok := w.send(node, "get", keys)
	for i, result := range parsed.Results {
		if result.Error == nil {
			version, _, _ := strings.Cut(result.Value, " ")
			w.reads = append(w.reads, RewriteRead{rows[i], node.name, version, call})
		}
	}
	return ok
}

// runBackups reads backups so slowly that it abandons them, and requests a repair after each. Cleanup
// can run in the pauses.
func (w *Rewrites) runBackups(rng *rand.Rand, done <-chan struct{}) {
	for !isDone(done) {
		client := *pickNode(w.c, rng).http
		client.Timeout = backupTime
		if response, err := client.Get(api + "/v1/snapshot"); err == nil {
			for err == nil && !isDone(done) {
				_, err = io.CopyN(io.Discard, response.Body, 8*1024)
				time.Sleep(rewritePause)
			}
			_ = response.Body.Close()
		}
		pickNode(w.c, rng).request("POST", api+"/v1/repair", "{}", 5*time.Second)
		sleepUnlessDone(done, 5*time.Second)
	}
}

func (w *Rewrites) finish() {
	for _, node := range w.c.up() {
		w.readAll(node)
	}
}

func (w *Rewrites) check() []Violation {
	saveHistory(w.c, "rewrites.jsonl", w.reads)
	var found []Violation
	for _, read := range w.reads {
		if read.Version != read.Row.Version {
			found = append(found, Violation{"a read at QUORUM finds the last version of a rewritten row", toJSON(read), read.Call})
		}
	}
	return found
}

func (w *Rewrites) counts() map[string]int {
	return map[string]int{"rewritten rows": len(w.settled), "reads of rewritten rows": len(w.reads)}
}
