package main

import (
	"cmp"
	"encoding/json"
	"fmt"
	"math/rand"
	"slices"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// Rows at QUORUM (docs/data.md): "a read sees every earlier write", and "never returns an older version than an earlier
// read did", so each key is a linearizable register, whoever writes it through whichever agent. Writes to keys that begin
// with s name the newest version that their client has seen; all do where replicas of the released build take part, for
// those may hide a write without it ("Clocks and rows").
type Rows struct {
	c        *Cluster
	progress *Progress
	fence    *Fence
	mu       sync.Mutex
	ops      []RowOp
	seen     map[string]Stamp
	next     int
	began    time.Time
	errors   map[string]int
}

// Stamp orders versions; the zero value is that of a row that never was.
type Stamp struct {
	Millis, Counter int64
	Host            string
}

func stampOf(text string) Stamp {
	moment, host, _ := strings.Cut(text, "@")
	millis, counter, _ := strings.Cut(moment, ".")
	var s Stamp
	s.Millis, _ = strconv.ParseInt(millis, 10, 64)
	s.Counter, _ = strconv.ParseInt(counter, 10, 64)
	s.Host = host
	return s
}

func (s Stamp) compare(o Stamp) int {
	return cmp.Or(cmp.Compare(s.Millis, o.Millis), cmp.Compare(s.Counter, o.Counter), strings.Compare(s.Host, o.Host))
}

func (s Stamp) moment() string { return fmt.Sprintf("%d.%d", s.Millis, s.Counter) }

type RowOp struct {
	Node  string `json:"node"`
	Key   string `json:"key"`
	Kind  string `json:"kind"` // read, put or delete
	Value string `json:"value"`
	Level string `json:"level,omitempty"`
	Stamp Stamp  `json:"stamp"`
	Call  int64  `json:"call"`
	Ret   int64  `json:"ret"`
	// yes, nothing where the answer said that nothing was done, or open where nobody knows.
	Done string `json:"done"`
	// Why the answer said so, or which released build did.
	Why string `json:"why,omitempty"`
}

type rowAnswer struct {
	Found       bool
	Value       string
	Stamp, Seen string
	Fence       string
	Error       struct{ Code, Message string }
}

func newRows(c *Cluster, progress *Progress) *Rows {
	return &Rows{c: c, progress: progress, fence: newFence(c, progress), seen: map[string]Stamp{}, began: time.Now(), errors: map[string]int{}}
}

func createKeyspace(c *Cluster) error {
	first := c.nodes[0]
	answer := first.ask("POST", api+"/v1/changes", `{"kind":"create","keyspace":"judge","replication":{"dc1":3}}`, 5*time.Second)
	if answer.status != 202 {
		return fmt.Errorf("create: %d %s", answer.status, answer.body)
	}
	for range 100 {
		well := 0
		for _, node := range c.up() {
			if node.ask("GET", api+"/v1/kv/judge/none", "", 3*time.Second).status == 200 {
				well++
			}
		}
		if well == len(c.up()) {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("the keyspace does not become ready")
}

func (r *Rows) prepare() error { return createKeyspace(r.c) }
func (r *Rows) clients() int   { return 8 * r.c.times() }

func (r *Rows) client(id int, rng *rand.Rand, done <-chan struct{}) {
	if id%4 == 0 {
		r.fence.guarded(rng, done)
		return
	}
	for r.c.turn(done, rng); !isDone(done); r.c.turn(done, rng) {
		// New keys now and then, so that the history of each is short enough to be checked.
		key := fmt.Sprintf("%d-%d", int(time.Since(r.began).Seconds())/15, rng.Intn(2*r.c.times()))
		if rng.Intn(3) == 0 || slices.Contains(r.c.options.faults, "release") {
			key = "s" + key
		}
		node := anyNode(r.c, rng)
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

// failed counts why a request failed.
func (r *Rows) failed(answer Answer) string {
	var told rowAnswer
	_ = json.Unmarshal(answer.body, &told)
	why := told.Error.Code
	if answer.err != nil {
		why = "no answer"
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.errors[why]++
	return told.Error.Code
}

func (r *Rows) add(op RowOp, seen string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.ops = append(r.ops, op)
	if at := stampOf(seen); at.compare(r.seen[op.Key]) > 0 {
		r.seen[op.Key] = at
	}
}

func (r *Rows) write(node *Node, key, kind string) {
	op := RowOp{Node: node.name, Key: key, Kind: kind, Done: "yes"}
	at := api + "/v1/kv/judge/" + key
	r.mu.Lock()
	if r.next++; kind == "put" {
		op.Value = fmt.Sprintf("v%d", r.next)
	}
	if seen := r.seen[key]; key[0] == 's' && seen.Millis > 0 {
		at += "?seen=" + seen.moment()
	}
	r.mu.Unlock()
	op.Call = now()
	answer := node.ask(map[string]string{"put": "PUT", "delete": "DELETE"}[kind], at, op.Value, 6*time.Second)
	op.Ret = now()
	var told rowAnswer
	if answer.read(&told) {
		op.Stamp = stampOf(told.Stamp)
		r.progress.succeeded()
		r.add(op, told.Seen)
		return
	}
	op.Why = r.failed(answer)
	isNothing := op.Why == "kv.unavailable" || answer.refused()
	op.Done, op.Ret = "open", open
	if isNothing {
		op.Done = "nothing"
	}
	r.add(op, "")
}

func (r *Rows) read(node *Node, key, level string) {
	op := RowOp{Node: node.name, Key: key, Kind: "read", Done: "yes", Level: level, Call: now()}
	answer := node.ask("GET", api+"/v1/kv/judge/"+key+"?level="+level, "", 6*time.Second)
	op.Ret = now()
	var told rowAnswer
	if !answer.read(&told) {
		r.failed(answer)
		return
	}
	r.progress.succeeded()
	op.Value, op.Stamp = told.Value, stampOf(told.Stamp)
	r.add(op, told.Seen)
}

func (r *Rows) finish() {
	keys := map[string]bool{}
	for _, op := range r.ops {
		keys[op.Key] = true
	}
	for _, level := range []string{"QUORUM", "ALL"} {
		for _, node := range r.c.up() {
			for key := range keys {
				r.read(node, key, level)
			}
		}
	}
	r.fence.finish()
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
		return fmt.Sprintf("%s %s %s %s %v", op.Node, op.Kind, op.Value, op.Stamp.moment(), output)
	},
}

func (r *Rows) check() []Violation {
	lines(r.c, "history.jsonl", r.ops)
	by := map[string][]RowOp{}
	for _, op := range r.ops {
		by[op.Key] = append(by[op.Key], op)
	}
	var found []Violation
	for key, ops := range by {
		found = append(found, r.stamps(key, ops)...)
		// A write that may have failed, and whose value nobody read, explains nothing.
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
				found = append(found, Violation{"a write of which nothing was done is never read", textOf(op), op.Call})
			}
		}
		result, info := porcupine.CheckOperationsVerbose(rowRegister, history, 15*time.Second)
		if result == porcupine.Unknown {
			r.c.excuse("a key with more operations at a time than could be checked")
		}
		if result == porcupine.Illegal {
			_ = porcupine.VisualizePath(rowRegister, info, r.c.dir+"/"+key+".html")
			found = append(found, Violation{"a read at QUORUM sees every earlier write at QUORUM", key + " is not linearizable", ops[0].Call})
		}
	}
	return append(found, r.fence.check()...)
}

// stamps judges one key by its versions.
func (r *Rows) stamps(key string, ops []RowOp) []Violation {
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
			found = append(found, Violation{"a read returns what was written", textOf(op), op.Call})
		}
		if op.Stamp.compare(newest.Stamp) >= 0 {
			continue
		}
		// The mark of a deletion may be forgotten: then nothing is there, as before.
		if op.Kind == "read" && op.Stamp == (Stamp{}) && newest.Value == "" {
			r.c.excuse("a row that was never there, after a deletion whose mark is forgotten")
			continue
		}
		promise := "a read at QUORUM never returns an older version than an earlier read or write"
		if op.Kind != "read" {
			promise = "a write comes after all that was answered before it"
			if key[0] == 's' {
				promise = "a write with `seen` comes after it"
			}
		}
		found = append(found, Violation{promise, textOf(op) + " after " + textOf(newest), op.Call})
	}
	return found
}

func (r *Rows) counts() map[string]int {
	counts := r.fence.counts()
	for _, op := range r.ops {
		counts[op.Kind+" "+op.Done]++
	}
	for why, count := range r.errors {
		counts["failed: "+why] = count
	}
	return counts
}
