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

// Texts are the keys behind --consul (docs/postgresql.md): "always the newest state", `cas`, and sessions that end
// after twice their ttl without a renewal. Each key has to be a linearizable register. Every value is written once, so
// that a value stands for its ModifyIndex, and check-and-set by index is compare-and-set by value.
type Texts struct {
	c        *Cluster
	progress *Progress
	mu       sync.Mutex
	ops      []TextOp
	terms    []Term
	next     int
	began    time.Time
	strange  []Violation
}

type TextOp struct {
	Client int    `json:"client"`
	Node   string `json:"node"`
	Key    string `json:"key"`
	// read, put, cas or delete; `Old` is what cas compares with, '' where there is to be no such key.
	Kind  string `json:"kind"`
	Old   string `json:"old,omitempty"`
	Value string `json:"value"`
	Index int    `json:"index,omitempty"`
	Call  int64  `json:"call"`
	Ret   int64  `json:"ret"`
	// yes, no, or open where nobody knows.
	Done string `json:"done"`
}

// Term is a time for which a session held the key of a leader by its own view.
type Term struct {
	Node, Session string
	From, Until   int64
}

func newTexts(c *Cluster, progress *Progress) *Texts {
	return &Texts{c: c, progress: progress, began: time.Now()}
}

func (t *Texts) prepare() error { return nil }
func (t *Texts) clients() int   { return 3 + 6*t.c.times() }

func (t *Texts) client(id int, rng *rand.Rand, done <-chan struct{}) {
	if id < 3 {
		t.leader(id, rng, done)
		return
	}
	for t.c.turn(done, rng); !isDone(done); t.c.turn(done, rng) {
		t.operate(id, rng, anyNode(t.c, rng))
	}
}

// known is what a client read last of each key: of `known` alone it can do check-and-set.
type consulEntry struct {
	Key, Value  string
	ModifyIndex int
}

func (t *Texts) operate(id int, rng *rand.Rand, node *Node) {
	// New keys now and then, so that each history is short enough to be checked.
	prefix := fmt.Sprintf("judge/%d/", int(time.Since(t.began).Seconds())/12)
	key := prefix + string(rune('a'+rng.Intn(2*t.c.times())))
	read, index := t.read(id, node, key, prefix, rng.Intn(6) == 0, rng.Intn(6) == 0)
	if !read.isOK() || rng.Intn(3) == 0 {
		return
	}
	time.Sleep(time.Duration(rng.Intn(15)) * time.Millisecond)
	if rng.Intn(4) == 0 {
		node = anyNode(t.c, rng)
	}
	t.mu.Lock()
	t.next++
	value := fmt.Sprintf("v%d", t.next)
	t.mu.Unlock()
	op := TextOp{Client: id, Node: node.name, Key: key, Value: value}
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
	answer := node.ask(method, at, body, 8*time.Second)
	op.Ret = now()
	switch said := strings.TrimSpace(string(answer.body)); {
	case answer.refused():
		return
	case answer.status == 200 && said == "true":
		op.Done = "yes"
		t.progress.succeeded()
	case answer.status == 200 && said == "false":
		op.Done = "no"
		t.progress.succeeded()
	default:
		op.Done, op.Ret = "open", open
		if answer.err == nil && answer.status != 500 {
			t.odd(op.Call, fmt.Sprintf("%s %s: %d %s", method, at, answer.status, said))
		}
	}
	t.add(op)
}

func (o TextOp) isOK() bool { return o.Done == "yes" }

func (t *Texts) odd(at int64, what string) {
	t.mu.Lock()
	t.strange = append(t.strange, Violation{"answers of the store are as documented", what, at})
	t.mu.Unlock()
}

func (t *Texts) add(op TextOp) {
	t.mu.Lock()
	t.ops = append(t.ops, op)
	t.mu.Unlock()
}

func (t *Texts) read(id int, node *Node, key, prefix string, recurse, blocking bool) (TextOp, int) {
	op := TextOp{Client: id, Node: node.name, Key: key, Kind: "read", Call: now()}
	at := consul + "/v1/kv/" + key + "?consistent"
	if recurse {
		at = consul + "/v1/kv/" + prefix + "?recurse"
	}
	if blocking {
		// A blocking query for what is newer than the first change: it has not to wait.
		at += "&index=1&wait=1s"
		op.Kind = "watch"
	}
	answer := node.ask("GET", at, "", 8*time.Second)
	op.Ret = now()
	found := []consulEntry{}
	if answer.status != 404 && !answer.read(&found) {
		if answer.err == nil && answer.status != 500 && !answer.refused() {
			t.odd(op.Call, fmt.Sprintf("GET %s: %d %s", at, answer.status, answer.body))
		}
		return op, 0
	}
	t.progress.succeeded()
	op.Done = "yes"
	keys := []string{key}
	if recurse {
		keys = nil
		for i := range 2 * t.c.times() {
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

// leader does what Patroni does: its session holds one key for as long as it is renewed.
func (t *Texts) leader(id int, rng *rand.Rand, done <-chan struct{}) {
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
			node = anyNode(t.c, rng)
		}
		if session != "" && now() > valid {
			lose(valid)
			session = ""
		}
		begun := now()
		if session == "" {
			var made struct{ ID string }
			body := `{"Name":"` + me + `","LockDelay":"0.001s","Behavior":"delete","TTL":"10s"}`
			if node.ask("PUT", consul+"/v1/session/create", body, 4*time.Second).read(&made) {
				session, valid = made.ID, begun+2*ttl
			}
		} else if answer := node.ask("PUT", consul+"/v1/session/renew/"+session, "", 4*time.Second); answer.status == 200 {
			valid = begun + 2*ttl
		} else if answer.status == 404 {
			// A holder that was told so ends at once; until then it believed what it knew.
			if at := now(); at < valid {
				t.odd(begun, fmt.Sprintf("the session %s ended %.3f s before twice its ttl", session, float64(valid-at)/1e6))
			}
			lose(min(now(), valid))
			session = ""
		}
		if session != "" {
			asked := now()
			answer := node.ask("PUT", consul+"/v1/kv/service/judge/leader?acquire="+url.QueryEscape(session), me, 4*time.Second)
			said := strings.TrimSpace(string(answer.body))
			if answer.status == 200 && said == "true" && from == 0 {
				from = now()
			} else if answer.status == 200 && said == "false" && from > 0 {
				t.odd(asked, me+" held the key of the leader by its session, and was refused it")
				lose(asked)
			}
			if from > 0 && rng.Intn(12) == 0 {
				// It steps down: the key goes, and with it what the session held.
				lose(now())
				t.stepDown(node, session)
				pause(done, 3*time.Second)
			}
		}
		pause(done, 2*time.Second)
	}
	lose(min(now(), valid))
}

// stepDown deletes the key of a leader, as Patroni does: only if nobody else has taken it since.
func (t *Texts) stepDown(node *Node, session string) {
	var found []struct {
		Session     string
		ModifyIndex int
	}
	const key = consul + "/v1/kv/service/judge/leader"
	if node.ask("GET", key, "", 4*time.Second).read(&found) && len(found) == 1 && found[0].Session == session {
		node.ask("DELETE", fmt.Sprintf("%s?cas=%d", key, found[0].ModifyIndex), "", 4*time.Second)
	}
}

func (t *Texts) finish() {
	keys := map[string]bool{}
	for _, op := range t.ops {
		keys[op.Key] = true
	}
	for _, node := range t.c.up() {
		for key := range keys {
			if read, _ := t.read(100, node, key, "", false, false); !read.isOK() {
				break // Each further key would take as long.
			}
		}
	}
}

type textState struct{ value string }

var register = porcupine.Model{
	Partition: func(all []porcupine.Operation) [][]porcupine.Operation {
		by := map[string][]porcupine.Operation{}
		for _, op := range all {
			key := op.Input.(TextOp).Key
			by[key] = append(by[key], op)
		}
		var parts [][]porcupine.Operation
		for _, part := range by {
			parts = append(parts, part)
		}
		return parts
	},
	Init: func() any { return textState{} },
	Step: func(state, input, output any) (bool, any) {
		value, op, done := state.(textState).value, input.(TextOp), output.(string)
		switch op.Kind {
		case "read", "watch":
			return value == op.Value, state
		case "put":
			return true, textState{op.Value}
		}
		if value != op.Old {
			// As in Consul, a key that is not there counts as deleted.
			return done != "yes" || op.Kind == "delete" && value == "", state
		}
		return done != "no", textState{op.Value}
	},
	DescribeOperation: func(input, output any) string {
		op := input.(TextOp)
		return fmt.Sprintf("%s %s %s→%s %v", op.Node, op.Kind, op.Old, op.Value, output)
	},
}

func (t *Texts) check() []Violation {
	lines(t.c, "history.jsonl", t.ops)
	t.c.save("terms.json", t.terms)
	found := t.strange
	by := map[string][]porcupine.Operation{}
	for _, op := range t.ops {
		by[op.Key] = append(by[op.Key], porcupine.Operation{ClientId: len(by[op.Key]), Input: op, Call: op.Call, Output: op.Done, Return: op.Ret})
	}
	for key, ops := range by {
		plain := slices.DeleteFunc(slices.Clone(ops), func(each porcupine.Operation) bool { return each.Input.(TextOp).Kind == "watch" })
		if !t.judged(key, plain, "the store always has the newest state", &found) && len(plain) < len(ops) {
			t.judged(key, ops, "a blocking query has the newest state too", &found)
		}
	}
	found = append(found, t.indexes()...)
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

// judged says whether something is wrong with the history of a key.
func (t *Texts) judged(key string, ops []porcupine.Operation, promise string, found *[]Violation) bool {
	result, info := porcupine.CheckOperationsVerbose(register, ops, 15*time.Second)
	if result == porcupine.Unknown {
		t.c.excuse("a key with more operations at a time than could be checked")
	}
	if result != porcupine.Illegal {
		return false
	}
	_ = porcupine.VisualizePath(register, info, t.c.dir+"/"+strings.ReplaceAll(key, "/", "_")+".html")
	*found = append(*found, Violation{promise, key + " is not linearizable", ops[0].Call})
	return true
}

// indexes: a value has one ModifyIndex, and those of later writes are higher.
func (t *Texts) indexes() []Violation {
	var found []Violation
	of := map[string]int{}
	reads := []TextOp{}
	for _, op := range t.ops {
		if op.Kind != "read" || op.Value == "" {
			continue
		}
		if index, ok := of[op.Value]; ok && index != op.Index {
			found = append(found, Violation{"a change has one index", fmt.Sprintf("%s has %d and %d", op.Value, index, op.Index), op.Call})
		}
		of[op.Value] = op.Index
		reads = append(reads, op)
	}
	sort.Slice(reads, func(i, j int) bool { return reads[i].Ret < reads[j].Ret })
	highest := map[string]TextOp{}
	byCall := append([]TextOp{}, reads...)
	sort.Slice(byCall, func(i, j int) bool { return byCall[i].Call < byCall[j].Call })
	i := 0
	for _, op := range byCall {
		for ; i < len(reads) && reads[i].Ret < op.Call; i++ {
			if reads[i].Index > highest[reads[i].Key].Index {
				highest[reads[i].Key] = reads[i]
			}
		}
		if before := highest[op.Key]; before.Index > op.Index {
			found = append(found, Violation{"the index never falls", fmt.Sprintf("%s at %s: %d after %d", op.Key, op.Node, op.Index, before.Index), op.Call})
		}
	}
	return found
}

func (t *Texts) counts() map[string]int {
	counts := map[string]int{"terms": len(t.terms)}
	for _, op := range t.ops {
		counts[op.Kind+" "+op.Done]++
	}
	return counts
}
