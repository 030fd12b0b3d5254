package main

import (
	"fmt"
	"math/rand"
	"sort"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Fence checks rows that are protected by fencing tokens (docs/fencing.md). Once a read or write
// with a token has succeeded, no write with a lower token may become visible, even if that write
// was delayed, partly applied, or stored on a replica that was down.
type Fence struct {
	c        *Cluster
	progress *Progress
	mu       sync.Mutex
	ops      []FenceOp
	next     int
	token    map[string]int
}

type FenceOp struct {
	Node  string    `json:"node"`
	Row   string    `json:"row"`
	Kind  string    `json:"kind"` // read, write, or look (a read without a token)
	Token int       `json:"token"`
	Value string    `json:"value"` // TOKEN-NUMBER
	Stamp Timestamp `json:"stamp"`
	Call  int64     `json:"call"`
	Ret   int64     `json:"ret"`
	Done  string    `json:"done"` // yes, guarded (token rejected) or open (unknown)
}

func (o FenceOp) valueToken() int {
	token, _, _ := strings.Cut(o.Value, "-")
	number, _ := strconv.Atoi(token)
	return number
}

func newFence(c *Cluster, progress *Progress) *Fence {
	return &Fence{c: c, progress: progress, token: map[string]int{}}
}

// runClient sends fenced requests with tokens from a counter. It needs no lock, because replicas
// only compare the numbers.
func (f *Fence) runClient(rng *rand.Rand, done <-chan struct{}) {
	for f.c.awaitTurn(done, rng); !isDone(done); f.c.awaitTurn(done, rng) {
		row := fmt.Sprintf("g%d", rng.Intn(3*f.c.scale()))
		f.mu.Lock()
		if rng.Intn(6) == 0 || f.token[row] == 0 {
			f.token[row]++
		}
		token := f.token[row]
		f.mu.Unlock()
		if rng.Intn(3) == 0 {
			token = max(1, token-1-rng.Intn(2))
		}
		node := pickNode(f.c, rng)
		switch rng.Intn(4) {
		case 0:
			f.read(node, row, "guard", token)
		case 1:
			f.read(node, row, "", 0)
		default:
			f.write(node, row, "guard", token)
		}
	}
}

func (f *Fence) read(node *Node, row, lock string, token int) {
	op := FenceOp{Node: node.name, Row: row, Kind: "read", Token: token}
	at := api + "/v1/kv/judge/" + row
	if lock == "" {
		op.Kind = "look"
	} else {
		at += fmt.Sprintf("?fence=%s:%d", lock, token)
	}
	f.request(node, "GET", at, op)
}

func (f *Fence) write(node *Node, row, lock string, token int) {
	f.mu.Lock()
	f.next++
	op := FenceOp{Node: node.name, Row: row, Kind: "write", Token: token, Value: fmt.Sprintf("%d-%d", token, f.next)}
	f.mu.Unlock()
	f.request(node, "PUT", fmt.Sprintf("%s/v1/kv/judge/%s?fence=%s:%d", api, row, lock, token), op)
}

func (f *Fence) request(node *Node, method, at string, op FenceOp) {
	op.Call = now()
	reply := node.request(method, at, op.Value, 6*time.Second)
	op.Ret = now()
	var parsed rowResponse
	switch {
	case reply.wasNotExecuted():
		return
	case reply.decode(&parsed):
		op.Done = "yes"
		op.Stamp = parseTimestamp(parsed.Stamp)
		if method == "GET" {
			op.Value = parsed.Value
		}
	case reply.status == 409 && strings.Contains(string(reply.body), "kv.guarded"):
		op.Done = "guarded"
	default:
		op.Done = "open"
	}
	f.mu.Lock()
	f.ops = append(f.ops, op)
	f.mu.Unlock()
}

func (f *Fence) finish() {
	rows := map[string]bool{}
	for _, op := range f.ops {
		rows[op.Row] = true
	}
	for row := range rows {
		for _, node := range f.c.up() {
			f.read(node, row, "", 0)
		}
	}
}

func (f *Fence) check() []Violation {
	saveHistory(f.c, "fence.jsonl", f.ops)
	sort.Slice(f.ops, func(i, j int) bool { return f.ops[i].Call < f.ops[j].Call })
	var found []Violation
	by := map[string][]FenceOp{}
	// The original timestamp of each value. A read with a higher token rewrites the value with a
	// new timestamp, so the timestamps that reads return do not show its age.
	written := map[string]Timestamp{}
	for _, op := range f.ops {
		if op.Done == "yes" {
			by[op.Row] = append(by[op.Row], op)
		}
		if op.Done == "yes" && op.Kind == "write" {
			written[op.Value] = op.Stamp
		}
	}
	isOlder := func(b, a FenceOp) bool {
		one, other := written[b.Value], written[a.Value]
		return b.valueToken() < a.valueToken() || b.valueToken() == a.valueToken() && one != Timestamp{} && one.compare(other) < 0
	}
	report := func(guarantee string, a, b FenceOp) {
		found = append(found, Violation{guarantee, toJSON(b) + " after " + toJSON(a), b.Call})
	}
	for _, ops := range by {
		for i, b := range ops {
			for _, a := range ops[:i] {
				if a.Ret >= b.Call {
					continue
				}
				if b.Kind != "look" && b.Token < a.Token {
					report("a request with a lower token is rejected", a, b)
				} else if b.Kind != "write" && b.valueToken() < a.Token && (a.Kind == "write" || b.Value != a.Value) {
					report("no write with a lower token becomes visible", a, b)
				} else if b.Kind != "write" && isOlder(b, a) {
					report("a read of a fenced row never returns an older version", a, b)
				} else {
					continue
				}
				break
			}
		}
	}
	return found
}

func (f *Fence) counts() map[string]int {
	counts := map[string]int{}
	for _, op := range f.ops {
		counts["fenced "+op.Kind+" "+op.Done]++
	}
	return counts
}
