package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// Rows is the workload that reads and writes rows at QUORUM (docs/data.md). Each key must be a
// linearizable register, across all clients and coordinators. Writes to keys that start with "s"
// pass the newest timestamp seen so far as `seen`.
type Rows struct {
	c          *Cluster
	progress   *Progress
	fence      *Fence
	durability *Durability
	rewrites   *Rewrites // nil in some runs
	mu         sync.Mutex
	ops        []RowOp
	seen       map[string]Timestamp
	next       int
	began      time.Time
	errors     map[string]int
}

// Timestamp orders the versions of a row. The zero value means that the row has no version.
type Timestamp struct {
	Millis, Counter int64
	Host            string
}

func parseTimestamp(text string) Timestamp {
	clockTime, host, _ := strings.Cut(text, "@")
	millis, counter, _ := strings.Cut(clockTime, ".")
	var s Timestamp
	s.Millis, _ = strconv.ParseInt(millis, 10, 64)
	s.Counter, _ = strconv.ParseInt(counter, 10, 64)
	s.Host = host
	return s
}

func (s Timestamp) compare(o Timestamp) int {
	return cmp.Or(cmp.Compare(s.Millis, o.Millis), cmp.Compare(s.Counter, o.Counter), strings.Compare(s.Host, o.Host))
}

func (s Timestamp) clockTime() string { return fmt.Sprintf("%d.%d", s.Millis, s.Counter) }

// RowOp is one operation in the history of the rows workload.
type RowOp struct {
	Node  string    `json:"node"`
	Key   string    `json:"key"`
	Kind  string    `json:"kind"` // read, put or delete
	Value string    `json:"value"`
	Level string    `json:"level,omitempty"`
	Via   string    `json:"via,omitempty"` // client or import; empty for plain HTTP
	Stamp Timestamp `json:"stamp"`
	Call  int64     `json:"call"`
	Ret   int64     `json:"ret"`
	// The outcome: "yes" (applied), "nothing" (certainly not applied) or "open" (unknown).
	Done string `json:"done"`
	// The error code of a failed write.
	Why string `json:"why,omitempty"`
}

type rowResponse struct {
	Found       bool
	Value       string
	Stamp, Seen string
	Fence       string
	Error       struct{ Code, Message string }
}

func newRows(c *Cluster, progress *Progress) *Rows {
	return &Rows{c: c, progress: progress, fence: newFence(c, progress), durability: newDurability(c, progress), rewrites: newRewrites(c), seen: map[string]Timestamp{}, began: time.Now(), errors: map[string]int{}}
}

func createKeyspace(c *Cluster) error {
	first := c.nodes[0]
	body := fmt.Sprintf(`{"kind":"create","keyspace":"judge","replication":%s}`, c.replicationJSON(replicasPerDatacenter))
	reply := first.request("POST", api+"/v1/changes", body, 5*time.Second)
	if reply.status != 202 {
		return fmt.Errorf("create: %d %s", reply.status, reply.body)
	}
	for range 100 {
		readyCount := 0
		for _, node := range c.up() {
			if node.request("GET", api+"/v1/kv/judge/none", "", 3*time.Second).status == 200 {
				readyCount++
			}
		}
		if readyCount == len(c.up()) {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("the keyspace did not become ready")
}

func (r *Rows) prepare() error {
	err := createKeyspace(r.c)
	if err == nil && r.rewrites != nil {
		r.rewrites.prepare()
	}
	return err
}

func (r *Rows) clients() int {
	return r.steadyClients() + len(r.burstClients()) + len(r.rewriteClients())
}

func (r *Rows) rewriteClients() []func(*rand.Rand, <-chan struct{}) {
	if r.rewrites == nil {
		return nil
	}
	return []func(*rand.Rand, <-chan struct{}){r.rewrites.runWriter, r.rewrites.runBackups}
}

// steadyClients returns the number of clients that send one request at a time. Those beyond
// registerClients write each key only once.
func (r *Rows) steadyClients() int {
	if r.c.datacenters > 1 || r.c.options.resize {
		return r.registerClients() * 3 / 2
	}
	return r.registerClients()
}

func (r *Rows) registerClients() int { return 8 * r.c.scale() }

func (r *Rows) client(id int, rng *rand.Rand, done <-chan struct{}) {
	if i := id - r.steadyClients() - len(r.burstClients()); i >= 0 {
		r.rewriteClients()[i](rng, done)
		return
	}
	if id >= r.steadyClients() {
		runWithPauses(r.burstClients()[id-r.steadyClients()], rng, done)
		return
	}
	if id >= r.registerClients() {
		r.durability.runClient(rng, done)
		return
	}
	if id%4 == 0 {
		r.fence.runClient(rng, done)
		return
	}
	for r.c.awaitTurn(done, rng); !isDone(done); r.c.awaitTurn(done, rng) {
		key := fmt.Sprintf("%d-%d", r.period(), rng.Intn(2*r.c.scale()))
		if rng.Intn(3) == 0 {
			key = "s" + key
		}
		node := pickNode(r.c, rng)
		switch rng.Intn(20) {
		case 0:
			r.write(node, key, "delete")
		case 1, 2, 3, 4, 5, 6, 7, 8:
			r.write(node, key, "put")
		default:
			r.read(node, key, "QUORUM")
		}
	}
}

// period is part of each key. Switching to new keys keeps each history short enough to check.
func (r *Rows) period() int { return int(time.Since(r.began).Seconds()) / 15 }

func (r *Rows) newValue() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.next++
	return fmt.Sprintf("v%d", r.next)
}

// countFailure counts a failed request by cause and returns its error code.
func (r *Rows) countFailure(reply Response) string {
	var parsed rowResponse
	_ = json.Unmarshal(reply.body, &parsed)
	why := parsed.Error.Code
	if reply.err != nil {
		why = "no response"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errors[why]++
	return parsed.Error.Code
}

func (r *Rows) add(op RowOp, seen string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, op)
	if at := parseTimestamp(seen); at.compare(r.seen[op.Key]) > 0 {
		r.seen[op.Key] = at
	}
}

func (r *Rows) write(node *Node, key, kind string) RowOp {
	op := RowOp{Node: node.name, Key: key, Kind: kind, Done: "yes"}
	at := api + "/v1/kv/judge/" + key
	if kind == "put" {
		op.Value = r.newValue()
	}
	r.mu.Lock()
	if seen := r.seen[key]; key[0] == 's' && seen.Millis > 0 {
		at += "?seen=" + seen.clockTime()
	}
	r.mu.Unlock()
	op.Call = now()
	reply := node.request(map[string]string{"put": "PUT", "delete": "DELETE"}[kind], at, op.Value, 6*time.Second)
	op.Ret = now()
	var parsed rowResponse
	if reply.decode(&parsed) {
		op.Stamp = parseTimestamp(parsed.Stamp)
		r.progress.recordSuccess()
		r.add(op, parsed.Seen)
		return op
	}
	op.Why = r.countFailure(reply)
	isNotApplied := op.Why == "kv.unavailable" || reply.wasNotExecuted()
	op.Done, op.Ret = "open", never
	if isNotApplied {
		op.Done = "nothing"
	}
	r.add(op, "")
	return op
}

func (r *Rows) read(node *Node, key, level string) {
	op := RowOp{Node: node.name, Key: key, Kind: "read", Done: "yes", Level: level, Call: now()}
	reply := node.request("GET", rowURL(key, level), "", 6*time.Second)
	op.Ret = now()
	var parsed rowResponse
	if !reply.decode(&parsed) {
		r.countFailure(reply)
		return
	}
	r.progress.recordSuccess()
	op.Value, op.Stamp = parsed.Value, parseTimestamp(parsed.Stamp)
	r.add(op, parsed.Seen)
}

func (r *Rows) finish() {
	keys := map[string]bool{}
	for _, op := range r.ops {
		keys[op.Key] = true
	}
	for _, level := range []string{"QUORUM", "ALL"} {
		for _, node := range r.c.up() {
			forEachConcurrently(sortedKeys(keys), func(key string) { r.read(node, key, level) })
		}
	}
	r.fence.finish()
	r.durability.finish()
	if r.rewrites != nil {
		r.rewrites.finish()
	}
}

var rowRegister = porcupine.Model{
	Init: func() any { return "" },
	Step: func(state, input, output any) (bool, any) {
		op := input.(RowOp)
		if op.Kind == "read" {
			return state.(string) == op.Value, state
		}
		return true, op.Value
	},
	DescribeOperation: func(input, output any) string {
		op := input.(RowOp)
		return fmt.Sprintf("%s %s %s %s %v", op.Node, op.Kind, op.Value, op.Stamp.clockTime(), output)
	},
}

func (r *Rows) check() []Violation {
	saveHistory(r.c, "history.jsonl", r.ops)
	by := map[string][]RowOp{}
	for _, op := range r.ops {
		by[op.Key] = append(by[op.Key], op)
	}
	var found []Violation
	for key, ops := range by {
		found = append(found, r.checkTimestamps(key, ops)...)
		// Omit failed writes whose value was never read: they cannot affect linearizability.
		isRead := map[string]bool{"": true}
		for _, op := range ops {
			isRead[op.Value] = isRead[op.Value] || op.Kind == "read"
		}
		var history []porcupine.Operation
		for i, op := range ops {
			if op.Done == "yes" || isRead[op.Value] && (op.Done == "open" || op.Value != "") {
				history = append(history, porcupine.Operation{ClientId: i, Input: op, Call: op.Call, Output: op.Done, Return: op.Ret})
			}
			if op.Done == "nothing" && op.Value != "" && isRead[op.Value] {
				found = append(found, Violation{"a write reported as not applied is never read", toJSON(op), op.Call})
			}
		}
		result, info := porcupine.CheckOperationsVerbose(rowRegister, history, 15*time.Second)
		if result == porcupine.Unknown {
			r.c.exempt("the linearizability check of a key timed out")
		}
		if result == porcupine.Illegal {
			_ = porcupine.VisualizePath(rowRegister, info, r.c.dir+"/"+key+".html")
			found = append(found, Violation{"a read at QUORUM sees every earlier write at QUORUM", key + " is not linearizable", ops[0].Call})
		}
	}
	if r.rewrites != nil {
		found = append(found, r.rewrites.check()...)
	}
	return slices.Concat(found, r.fence.check(), r.durability.check())
}

// checkTimestamps checks that the timestamps of one key's operations agree with real-time order.
func (r *Rows) checkTimestamps(key string, ops []RowOp) []Violation {
	var found []Violation
	written := map[string]bool{"": true}
	for _, op := range ops {
		written[op.Value] = written[op.Value] || op.Kind != "read"
	}
	byRet := slices.Clone(ops)
	sort.Slice(byRet, func(i, j int) bool { return byRet[i].Ret < byRet[j].Ret })
	byCall := slices.Clone(ops)
	sort.Slice(byCall, func(i, j int) bool { return byCall[i].Call < byCall[j].Call })
	var newest RowOp
	next := 0
	for _, op := range byCall {
		for ; next < len(byRet) && byRet[next].Ret < op.Call; next++ {
			if byRet[next].Stamp.compare(newest.Stamp) > 0 {
				newest = byRet[next]
			}
		}
		if op.Done != "yes" {
			continue
		}
		if !written[op.Value] {
			found = append(found, Violation{"a read returns what was written", toJSON(op), op.Call})
		}
		// An import reports no timestamps.
		if op.Via == "import" || op.Stamp.compare(newest.Stamp) >= 0 {
			continue
		}
		// After a tombstone is purged, a read returns no timestamp at all.
		if op.Kind == "read" && op.Stamp == (Timestamp{}) {
			if why := r.explainPurge(ops, newest, op); why != "" {
				r.c.exempt(why)
				continue
			}
		}
		guarantee := "a read at QUORUM never returns an older version than an earlier read or write"
		if op.Kind != "read" {
			guarantee = "a write is ordered after all operations that completed before it"
			if key[0] == 's' {
				guarantee = "a write with `seen` is ordered after that timestamp"
			}
		}
		found = append(found, Violation{guarantee, toJSON(op) + " after " + toJSON(newest), op.Call})
	}
	return found
}

// minPurgeAge is how far the write barrier of a repair round lags behind its leader's clock
// (barrierLag in repairer.ts). No younger tombstone is purged.
const minPurgeAge = time.Minute

const (
	purgedDelete     = "a deleted row has no timestamp once its tombstone is purged"
	purgedOpenDelete = "a delete of unknown outcome may be purged before any read has seen it"
	purgedEarly      = "a wrong clock lets a tombstone be purged within a minute"
)

// explainPurge returns the exemption that allows a read to find no version of a row, or "" if there
// is none. The row needs a delete that may supersede its newest known version, and that is old
// enough for its tombstone to be purged.
func (r *Rows) explainPurge(ops []RowOp, newest, read RowOp) string {
	var openDelete, earlyPurge string
	for _, op := range ops {
		isAcknowledged := op.Done == "yes" && op.Stamp.compare(newest.Stamp) >= 0
		if op.Kind != "delete" || op.Call >= read.Ret || !isAcknowledged && op.Done != "open" {
			continue
		}
		age := time.Duration(read.Ret-op.Call) * time.Microsecond
		// The cluster's time follows a clock that was set only after a delay.
		offset := r.c.findMaxClockOffset(op.Call-minPurgeAge.Microseconds(), read.Ret)
		switch {
		case age >= minPurgeAge && isAcknowledged:
			return purgedDelete
		case age >= minPurgeAge:
			openDelete = purgedOpenDelete
		// The coordinator's clock may be slow while that of the repair leader is fast.
		case age+2*offset >= minPurgeAge:
			earlyPurge = purgedEarly
		}
	}
	return cmp.Or(openDelete, earlyPurge)
}

func (r *Rows) counts() map[string]int {
	counts := r.fence.counts()
	maps.Copy(counts, r.durability.counts())
	if r.rewrites != nil {
		maps.Copy(counts, r.rewrites.counts())
	}
	for _, op := range r.ops {
		counts[strings.TrimSpace(op.Via+" "+op.Kind+" "+op.Done)]++
	}
	for why, count := range r.errors {
		counts["failed: "+why] = count
	}
	return counts
}
