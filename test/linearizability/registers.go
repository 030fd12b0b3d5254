package main

import (
	"encoding/base64"
	"encoding/json"
	"fmt"
	"math/rand"
	"net/url"
	"slices"
	"sort"
	"strings"
	"sync"
	"time"

	"github.com/anishathalye/porcupine"
)

// Registers is the workload for the keys of the Consul API (docs/postgresql.md): consistent reads,
// `cas`, and sessions that expire after twice their TTL. Each key must be a linearizable register.
// Every value is written only once, so it identifies its ModifyIndex, and check-and-set by index
// can be modelled as compare-and-set by value.
type Registers struct {
	c          *Cluster
	progress   *Progress
	mu         sync.Mutex
	ops        []RegisterOp
	terms      []Term
	next       int
	began      time.Time
	violations []Violation
}

// RegisterOp is one operation in the history of the registers workload.
type RegisterOp struct {
	Client int    `json:"client"`
	Node   string `json:"node"`
	Key    string `json:"key"`
	// read, watch, put, cas or delete. Old is the value that cas expects; empty means no such key.
	Kind  string `json:"kind"`
	Old   string `json:"old,omitempty"`
	Value string `json:"value"`
	Index int    `json:"index,omitempty"`
	Call  int64  `json:"call"`
	Ret   int64  `json:"ret"`
	// The outcome: "yes" (applied), "no" (comparison failed) or "open" (unknown).
	Done string `json:"done"`
}

// Term is a period during which a client considered its session the holder of the leader key.
type Term struct {
	Node, Session string
	From, Until   int64
}

func newRegisters(c *Cluster, progress *Progress) *Registers {
	return &Registers{c: c, progress: progress, began: time.Now()}
}

func (t *Registers) prepare() error { return nil }
func (t *Registers) clients() int   { return 3 + 6*t.c.scale() }

func (t *Registers) client(id int, rng *rand.Rand, done <-chan struct{}) {
	if id < 3 {
		t.campaign(id, rng, done)
		return
	}
	for t.c.awaitTurn(done, rng); !isDone(done); t.c.awaitTurn(done, rng) {
		t.operate(id, rng, pickNode(t.c, rng))
	}
}

// consulEntry is one element of the response to GET /v1/kv.
type consulEntry struct {
	Key, Value  string
	ModifyIndex int
}

func (t *Registers) operate(id int, rng *rand.Rand, node *Node) {
	// Switch to new keys periodically, so that each key's history stays short enough to check.
	prefix := fmt.Sprintf("judge/%d/", int(time.Since(t.began).Seconds())/12)
	key := prefix + string(rune('a'+rng.Intn(2*t.c.scale())))
	read, index := t.read(id, node, key, prefix, rng.Intn(6) == 0, rng.Intn(6) == 0)
	if !read.isOK() || rng.Intn(3) == 0 {
		return
	}
	time.Sleep(time.Duration(rng.Intn(15)) * time.Millisecond)
	if rng.Intn(4) == 0 {
		node = pickNode(t.c, rng)
	}
	t.mu.Lock()
	t.next++
	value := fmt.Sprintf("v%d", t.next)
	t.mu.Unlock()
	op := RegisterOp{Client: id, Node: node.name, Key: key, Value: value}
	at := consul + "/v1/kv/" + key
	method, body := "PUT", value
	switch rng.Intn(12) {
	case 0:
		op.Kind = "put"
	case 1:
		op.Kind, op.Old, op.Value, method, body = "delete", read.Value, "", "DELETE", ""
		at += fmt.Sprintf("?cas=%d", index)
		if read.Value == "" {
			return
		}
	default:
		op.Kind, op.Old = "cas", read.Value
		at += fmt.Sprintf("?cas=%d", index)
	}
	op.Call = now()
	reply := node.request(method, at, body, 8*time.Second)
	op.Ret = now()
	switch result := strings.TrimSpace(string(reply.body)); {
	case reply.wasNotExecuted():
		return
	case reply.status == 200 && result == "true":
		op.Done = "yes"
		t.progress.recordSuccess()
	case reply.status == 200 && result == "false":
		op.Done = "no"
		t.progress.recordSuccess()
	default:
		op.Done, op.Ret = "open", never
		if reply.err == nil && reply.status != 500 {
			t.addUnexpectedResponse(op.Call, fmt.Sprintf("%s %s: %d %s", method, at, reply.status, result))
		}
	}
	t.add(op)
}

func (o RegisterOp) isOK() bool { return o.Done == "yes" }

func (t *Registers) addUnexpectedResponse(at int64, what string) {
	t.mu.Lock()
	t.violations = append(t.violations, Violation{"the Consul API responds as documented", what, at})
	t.mu.Unlock()
}

func (t *Registers) add(op RegisterOp) {
	t.mu.Lock()
	t.ops = append(t.ops, op)
	t.mu.Unlock()
}

func (t *Registers) read(id int, node *Node, key, prefix string, recurse, blocking bool) (RegisterOp, int) {
	op := RegisterOp{Client: id, Node: node.name, Key: key, Kind: "read", Call: now()}
	at := consul + "/v1/kv/" + key + "?consistent"
	if recurse {
		at = consul + "/v1/kv/" + prefix + "?recurse"
	}
	if blocking {
		// A blocking query with an old index, which should return without waiting.
		at += "&index=1&wait=1s"
		op.Kind = "watch"
	}
	reply := node.request("GET", at, "", 8*time.Second)
	op.Ret = now()
	found := []consulEntry{}
	if reply.status != 404 && !reply.decode(&found) {
		if reply.err == nil && reply.status != 500 && !reply.wasNotExecuted() {
			t.addUnexpectedResponse(op.Call, fmt.Sprintf("GET %s: %d %s", at, reply.status, reply.body))
		}
		return op, 0
	}
	t.progress.recordSuccess()
	op.Done = "yes"
	keys := []string{key}
	if recurse {
		keys = nil
		for i := range 2 * t.c.scale() {
			keys = append(keys, prefix+string(rune('a'+i)))
		}
	}
	mine, index := op, 0
	for _, each := range keys {
		one := op
		one.Key = each
		for _, entry := range found {
			if entry.Key == each {
				bytes, _ := base64.StdEncoding.DecodeString(entry.Value)
				one.Value, one.Index = string(bytes), entry.ModifyIndex
			}
		}
		t.add(one)
		if each == key {
			mine, index = one, one.Index
		}
	}
	return mine, index
}

// campaign imitates Patroni: it renews a session and uses it to acquire and hold the leader key.
func (t *Registers) campaign(id int, rng *rand.Rand, done <-chan struct{}) {
	const ttl = 10_000_000
	node := t.c.nodes[id%t.c.options.nodes]
	me := fmt.Sprintf("pg%d", id)
	session, valid, from := "", int64(0), int64(0)
	lose := func(until int64) {
		if from > 0 {
			t.mu.Lock()
			t.terms = append(t.terms, Term{node.name, session, from, until})
			t.mu.Unlock()
		}
		from = 0
	}
	for !isDone(done) {
		if node.gone {
			node = pickNode(t.c, rng)
		}
		if session != "" && now() > valid {
			lose(valid)
			session = ""
		}
		begun := now()
		if session == "" {
			var made struct{ ID string }
			body := `{"Name":"` + me + `","LockDelay":"0.001s","Behavior":"delete","TTL":"10s"}`
			if node.request("PUT", consul+"/v1/session/create", body, 4*time.Second).decode(&made) {
				session, valid = made.ID, begun+2*ttl
			}
		} else if reply := node.request("PUT", consul+"/v1/session/renew/"+session, "", 4*time.Second); reply.status == 200 {
			valid = begun + 2*ttl
		} else if reply.status == 404 {
			// The client considers itself the leader until this response or until its lease
			// expires.
			if at := now(); at < valid {
				t.addUnexpectedResponse(begun, fmt.Sprintf("the session %s ended %.3f s before twice its ttl", session, float64(valid-at)/1e6))
			}
			lose(min(now(), valid))
			session = ""
		}
		if session != "" {
			requestedAt := now()
			reply := node.request("PUT", consul+"/v1/kv/service/judge/leader?acquire="+url.QueryEscape(session), me, 4*time.Second)
			result := strings.TrimSpace(string(reply.body))
			if reply.status == 200 && result == "true" && from == 0 {
				from = now()
			} else if reply.status == 200 && result == "false" && from > 0 {
				t.addUnexpectedResponse(requestedAt, me+" held the leader key, but its session could not acquire it again")
				lose(requestedAt)
			}
			if from > 0 && rng.Intn(12) == 0 {
				// Step down by deleting the leader key.
				lose(now())
				t.stepDown(node, session)
				sleepUnlessDone(done, 3*time.Second)
			}
		}
		sleepUnlessDone(done, 2*time.Second)
	}
	lose(min(now(), valid))
}

// stepDown deletes the leader key as Patroni does: only if this session still holds it.
func (t *Registers) stepDown(node *Node, session string) {
	var found []struct {
		Session     string
		ModifyIndex int
	}
	const key = consul + "/v1/kv/service/judge/leader"
	if node.request("GET", key, "", 4*time.Second).decode(&found) && len(found) == 1 && found[0].Session == session {
		node.request("DELETE", fmt.Sprintf("%s?cas=%d", key, found[0].ModifyIndex), "", 4*time.Second)
	}
}

func (t *Registers) finish() {
	keys := map[string]bool{}
	for _, op := range t.ops {
		keys[op.Key] = true
	}
	for _, node := range t.c.up() {
		for key := range keys {
			if read, _ := t.read(100, node, key, "", false, false); !read.isOK() {
				break // Skip this node: every other key would time out too.
			}
		}
	}
}

type registerState struct{ value string }

var register = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		by := map[string][]porcupine.Operation{}
		for _, op := range all {
			key := op.Input.(RegisterOp).Key
			by[key] = append(by[key], op)
		}
		var parts [][]porcupine.Operation
		for _, part := range by {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return registerState{} },
	Step: func(state, input, output any) (bool, any) {
		value, op, done := state.(registerState).value, input.(RegisterOp), output.(string)
		switch op.Kind {
		case "read", "watch":
			return value == op.Value, state
		case "put":
			return true, registerState{op.Value}
		}
		if value != op.Old {
			// As in Consul, deleting a missing key succeeds.
			return done != "yes" || op.Kind == "delete" && value == "", state
		}
		return done != "no", registerState{op.Value}
	},
	DescribeOperation: func(input, output any) string {
		op := input.(RegisterOp)
		return fmt.Sprintf("%s %s %s→%s %v", op.Node, op.Kind, op.Old, op.Value, output)
	},
}

func (t *Registers) check() []Violation {
	saveHistory(t.c, "history.jsonl", t.ops)
	t.c.save("terms.json", t.terms)
	found := t.violations
	by := map[string][]porcupine.Operation{}
	for _, op := range t.ops {
		by[op.Key] = append(by[op.Key], porcupine.Operation{ClientId: len(by[op.Key]), Input: op, Call: op.Call, Output: op.Done, Return: op.Ret})
	}
	for key, ops := range by {
		plain := slices.DeleteFunc(slices.Clone(ops), func(each porcupine.Operation) bool { return each.Input.(RegisterOp).Kind == "watch" })
		if !t.reportIfNotLinearizable(key, plain, "each key is linearizable", &found) && len(plain) < len(ops) {
			t.reportIfNotLinearizable(key, ops, "blocking queries are linearizable", &found)
		}
	}
	found = append(found, t.checkIndexes()...)
	sort.Slice(t.terms, func(i, j int) bool { return t.terms[i].From < t.terms[j].From })
	for i, a := range t.terms {
		for _, b := range t.terms[i+1:] {
			if b.From < a.Until {
				text, _ := json.Marshal([]Term{a, b})
				found = append(found, Violation{"one leader at a time while its session lasts", string(text), b.From})
			}
		}
	}
	return found
}

// reportIfNotLinearizable adds a violation and returns true if the key's history is not
// linearizable.
func (t *Registers) reportIfNotLinearizable(key string, ops []porcupine.Operation, guarantee string, found *[]Violation) bool {
	result, info := porcupine.CheckOperationsVerbose(register, ops, 15*time.Second)
	if result == porcupine.Unknown {
		t.c.exempt("the linearizability check of a key timed out")
	}
	if result != porcupine.Illegal {
		return false
	}
	_ = porcupine.VisualizePath(register, info, t.c.dir+"/"+strings.ReplaceAll(key, "/", "_")+".html")
	*found = append(*found, Violation{guarantee, key + " is not linearizable", ops[0].Call})
	return true
}

// checkIndexes checks that each value has one ModifyIndex, and that a key's index never decreases.
func (t *Registers) checkIndexes() []Violation {
	var found []Violation
	of := map[string]int{}
	reads := []RegisterOp{}
	for _, op := range t.ops {
		if op.Kind != "read" || op.Value == "" {
			continue
		}
		if index, ok := of[op.Value]; ok && index != op.Index {
			found = append(found, Violation{"each write has one ModifyIndex", fmt.Sprintf("%s has %d and %d", op.Value, index, op.Index), op.Call})
		}
		of[op.Value] = op.Index
		reads = append(reads, op)
	}
	sort.Slice(reads, func(i, j int) bool { return reads[i].Ret < reads[j].Ret })
	highest := map[string]RegisterOp{}
	byCall := append([]RegisterOp{}, reads...)
	sort.Slice(byCall, func(i, j int) bool { return byCall[i].Call < byCall[j].Call })
	i := 0
	for _, op := range byCall {
		for ; i < len(reads) && reads[i].Ret < op.Call; i++ {
			if reads[i].Index > highest[reads[i].Key].Index {
				highest[reads[i].Key] = reads[i]
			}
		}
		if before := highest[op.Key]; before.Index > op.Index {
			found = append(found, Violation{"a key's ModifyIndex never decreases", fmt.Sprintf("%s at %s: %d after %d", op.Key, op.Node, op.Index, before.Index), op.Call})
		}
	}
	return found
}

func (t *Registers) counts() map[string]int {
	counts := map[string]int{"terms": len(t.terms)}
	for _, op := range t.ops {
		counts[op.Kind+" "+op.Done]++
	}
	return counts
}
