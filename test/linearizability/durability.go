package main

import (
	"fmt"
	"math/rand"
	"slices"
	"sync"
	"time"
)

// Durability is the part of the rows workload that writes each key only once, and checks that no
// acknowledged write is lost. Unlike linearizability, this also holds at LOCAL_QUORUM: a read must
// find a row if its level overlaps with that of the write (docs/data.md).
type Durability struct {
	c        *Cluster
	progress *Progress
	levels   []string
	mu       sync.Mutex
	next     int
	writes   []DurableWrite
	reads    []DurableRead
}

// DurableWrite is an acknowledged write. Its value equals its key.
type DurableWrite struct {
	Key        string `json:"key"`
	Level      string `json:"level"`
	Datacenter int    `json:"dc"`
}

// DurableRead is a successful read that began after its write was acknowledged.
type DurableRead struct {
	Write      DurableWrite `json:"write"`
	Node       string       `json:"node"`
	Level      string       `json:"level"`
	Datacenter int          `json:"dc"`
	Value      string       `json:"value"`
	Call       int64        `json:"call"`
}

func newDurability(c *Cluster, progress *Progress) *Durability {
	levels := []string{"QUORUM"}
	if c.datacenters > 1 {
		levels = []string{"LOCAL_QUORUM", "LOCAL_QUORUM", "EACH_QUORUM"}
	}
	return &Durability{c: c, progress: progress, levels: levels}
}

// runClient writes new rows. It reads each back through a random node, along with an older row.
func (d *Durability) runClient(rng *rand.Rand, done <-chan struct{}) {
	pickLevel := func() string { return d.levels[rng.Intn(len(d.levels))] }
	for d.c.awaitTurn(done, rng); !isDone(done); d.c.awaitTurn(done, rng) {
		write, ok := d.write(pickNode(d.c, rng), pickLevel())
		if !ok {
			continue
		}
		d.read(pickNode(d.c, rng), write, pickLevel())
		d.mu.Lock()
		older := d.writes[rng.Intn(len(d.writes))]
		d.mu.Unlock()
		d.read(pickNode(d.c, rng), older, pickLevel())
	}
}

func (d *Durability) write(node *Node, level string) (write DurableWrite, ok bool) {
	d.mu.Lock()
	d.next++
	write = DurableWrite{fmt.Sprintf("once-%d", d.next), level, node.dc}
	d.mu.Unlock()
	if node.request("PUT", rowURL(write.Key, level), write.Key, 6*time.Second).status != 200 {
		return write, false
	}
	d.progress.recordSuccess()
	d.mu.Lock()
	defer d.mu.Unlock()
	d.writes = append(d.writes, write)
	return write, true
}

func (d *Durability) read(node *Node, write DurableWrite, level string) (ok bool) {
	call := now()
	var parsed rowResponse
	if !node.request("GET", rowURL(write.Key, level), "", 6*time.Second).decode(&parsed) {
		return false
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.reads = append(d.reads, DurableRead{write, node.name, level, node.dc, parsed.Value, call})
	return true
}

// finish reads every acknowledged row at EACH_QUORUM, which overlaps with every level in use.
func (d *Durability) finish() {
	up := d.c.up()
	deadline := time.Now().Add(5 * time.Minute)
	forEachConcurrently(d.writes, func(write DurableWrite) {
		if !pollUntil(time.Until(deadline), func() bool { return d.read(up[rand.Intn(len(up))], write, "EACH_QUORUM") }) {
			d.c.addViolation("every acknowledged row is readable after the last fault", "%s", toJSON(write))
		}
	})
}

// mustFindWrite reports whether the replicas of the read overlap with those of its write.
func (r DurableRead) mustFindWrite() bool {
	return r.Level == "EACH_QUORUM" || r.Write.Level == "EACH_QUORUM" || r.Datacenter == r.Write.Datacenter
}

func (d *Durability) check() []Violation {
	saveHistory(d.c, "durability.jsonl", d.reads)
	var found []Violation
	for _, read := range d.reads {
		if read.Value != read.Write.Key && (read.Value != "" || read.mustFindWrite()) {
			found = append(found, Violation{"no write acknowledged at " + read.Write.Level + " is lost", toJSON(read), read.Call})
		}
	}
	return found
}

func (d *Durability) counts() map[string]int {
	counts := map[string]int{}
	for _, write := range d.writes {
		counts["written once at "+write.Level]++
	}
	for _, read := range d.reads {
		counts["read back at "+read.Level]++
	}
	return counts
}

func rowURL(key, level string) string { return api + "/v1/kv/judge/" + key + "?level=" + level }

// forEachConcurrently calls f for each item, 32 at a time.
func forEachConcurrently[T any](items []T, f func(T)) {
	for batch := range slices.Chunk(items, 32) {
		var running sync.WaitGroup
		for _, item := range batch {
			running.Go(func() { f(item) })
		}
		running.Wait()
	}
}
