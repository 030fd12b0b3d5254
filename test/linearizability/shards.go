package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"sort"
	"sync"
	"time"
)

// Shards is the workload that sends requests to the owners of keys (docs/sharing.md). It checks
// that no two processes own a shard at once, and that the fencing tokens in responses never
// decrease. As documented, a paused process may learn late that it has lost a shard.
type Shards struct {
	c          *Cluster
	progress   *Progress
	mu         sync.Mutex
	ops        []ShardOp
	failed     map[string]int
	violations []Violation
	owned      int
	// The pauses that each node's process detected and logged itself.
	loggedPauses map[string][][2]int64
}

// ShardOp is one successful request to a shard's owner.
type ShardOp struct {
	Asked string `json:"asked"`
	Key   string `json:"key"`
	Node  string `json:"node"`
	Pid   int    `json:"pid"`
	Part  int    `json:"part"`
	Token int    `json:"token"`
	Count int    `json:"count"`
	// When the owner's handler started and finished.
	Begun int64 `json:"begun"`
	Ended int64 `json:"ended"`
	Call  int64 `json:"call"`
	Ret   int64 `json:"ret"`
}

func newShards(c *Cluster, progress *Progress) *Shards {
	return &Shards{c: c, progress: progress, failed: map[string]int{}, loggedPauses: map[string][][2]int64{}}
}

func (s *Shards) prepare() error {
	for range 100 {
		readyCount := 0
		for _, node := range s.c.up() {
			if node.request("GET", shardAPI+"/ask?key=a", "", 9*time.Second).status == 200 {
				readyCount++
			}
		}
		if readyCount == len(s.c.up()) {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("the shard group did not become ready")
}

func (s *Shards) clients() int { return 10 * s.c.scale() }

func (s *Shards) client(id int, rng *rand.Rand, done <-chan struct{}) {
	for s.c.awaitTurn(done, rng); !isDone(done); s.c.awaitTurn(done, rng) {
		node := pickNode(s.c, rng)
		slow := 0
		if rng.Intn(5) == 0 {
			slow = rng.Intn(400)
		}
		if rng.Intn(25) == 0 {
			slow = 2500
		}
		s.request(node, fmt.Sprintf("key%d", rng.Intn(40)), slow)
	}
}

// request sends one request through the node and reports whether it succeeded.
func (s *Shards) request(node *Node, key string, slow int) bool {
	op := ShardOp{Asked: node.name, Key: key, Call: now()}
	reply := node.request("GET", fmt.Sprintf("%s/ask?key=%s&slow=%d", shardAPI, key, slow), "", 10*time.Second)
	op.Ret = now()
	if !reply.decode(&op) {
		var parsed struct{ Code string }
		_ = json.Unmarshal(reply.body, &parsed)
		s.mu.Lock()
		s.failed[fmt.Sprintf("%d %s", reply.status, parsed.Code)]++
		s.mu.Unlock()
		return false
	}
	s.progress.recordSuccess()
	s.mu.Lock()
	s.ops = append(s.ops, op)
	s.mu.Unlock()
	return true
}

func (s *Shards) finish() {
	for _, node := range s.c.up() {
		for i := range 40 {
			if !s.request(node, fmt.Sprintf("key%d", i), 0) {
				break // Skip this node: every other key would time out too.
			}
		}
	}
}

// shardLogEntry is one line of the log that share.mjs writes.
type shardLogEntry struct {
	At int64
	// When the pause began, in entries that report a pause ("stood").
	From      int64
	Node      string
	Pid       int
	What, Why string
	Part      int
	Token     int
}

// shardLease is a period during which one process owned a shard.
type shardLease struct {
	node                     string
	pid, part, token         int
	start, signal, stop, end int64
}

func (s *Shards) readLeases() []shardLease {
	files, _ := filepath.Glob(filepath.Join(s.c.dir, "*.share"))
	found := map[[2]int]*shardLease{}
	var result []shardLease
	last := map[int]int64{}
	for _, name := range files {
		file, err := os.Open(name)
		must(err)
		in := bufio.NewScanner(file)
		for in.Scan() {
			var entry shardLogEntry
			if json.Unmarshal(in.Bytes(), &entry) != nil {
				continue
			}
			last[entry.Pid] = max(last[entry.Pid], entry.At)
			if entry.What == "stood" {
				s.loggedPauses[entry.Node] = append(s.loggedPauses[entry.Node], [2]int64{entry.From, entry.At})
				continue
			}
			if entry.What == "answer" {
				s.violations = append(s.violations, Violation{"`answer` is called only while the application holds the shard's lock",
					fmt.Sprintf("%s handled a request for shard %d, which it did not own", entry.Node, entry.Part), entry.At})
				continue
			}
			key := [2]int{entry.Part, entry.Token}
			each := found[key]
			switch entry.What {
			case "start":
				if each != nil {
					result = append(result, *each)
				}
				found[key] = &shardLease{node: entry.Node, pid: entry.Pid, part: entry.Part, token: entry.Token, start: entry.At}
			case "signal":
				each.signal = entry.At
			case "stop":
				each.stop = entry.At
			case "stopped":
				each.end = entry.At
			}
		}
		file.Close()
	}
	for _, each := range found {
		result = append(result, *each)
	}
	sort.Slice(result, func(i, j int) bool { return result[i].start < result[j].start })
	return result
}

// wasPaused reports whether the judge had the node's process stopped at any time in the interval.
func (s *Shards) wasPaused(name string, from, to int64) bool {
	for _, node := range s.c.nodes {
		if node.name == name && overlaps(node.pauses, from, to) {
			return true
		}
	}
	return false
}

func overlaps(spans [][2]int64, from, to int64) bool {
	return slices.ContainsFunc(spans, func(span [2]int64) bool { return span[0] < to && span[1] > from })
}

const pausedOwnerExemption = "a paused process may learn late that it has lost a shard"
const skippedStopExemption = "`stop` is not called if the process was paused when it lost the shard"

func (s *Shards) check() []Violation {
	saveHistory(s.c, "history.jsonl", s.ops)
	leases := s.readLeases()
	s.owned = len(leases)
	var found []Violation
	parts := map[int][]shardLease{}
	for _, each := range leases {
		if each.stop == 0 && each.signal > 0 && overlaps(s.loggedPauses[each.node], each.signal-1_000_000, each.signal) {
			s.c.exempt(skippedStopExemption)
			each.end = each.signal
		}
		if each.end == 0 {
			// The process was killed or is still running.
			if each.end = s.c.exitTimes[each.pid]; each.end == 0 {
				each.end = never
			}
		}
		parts[each.part] = append(parts[each.part], each)
	}
	for _, all := range parts {
		for i, a := range all {
			for _, b := range all[i+1:] {
				if b.start >= a.end {
					if b.token <= a.token {
						found = append(found, Violation{"a shard's tokens increase", fmt.Sprintf("%+v %+v", a, b), b.start})
					}
					continue
				}
				if s.wasPaused(a.node, b.start-20_000_000, a.end) {
					s.c.exempt(pausedOwnerExemption)
					continue
				}
				guarantee := "each shard has exactly one owner"
				if a.signal > 0 && a.signal <= b.start {
					guarantee = "the old owner finishes before the new owner starts"
					if a.stop > b.start {
						guarantee = "`stop` is called only while the application holds the shard's lock"
					}
				}
				found = append(found, Violation{guarantee, fmt.Sprintf("%s owns shard %d (token %d) from %.3f, signal %.3f, stop %.3f to %.3f; %s (token %d) from %.3f",
					a.node, a.part, a.token, s.c.secondsSinceStart(a.start), s.c.secondsSinceStart(a.signal), s.c.secondsSinceStart(a.stop), s.c.secondsSinceStart(a.end), b.node, b.token, s.c.secondsSinceStart(b.start)), b.start})
			}
		}
	}
	return append(append(found, s.violations...), s.checkResponses()...)
}

func (c *Cluster) secondsSinceStart(at int64) float64 { return float64(at-c.began) / 1e6 }

// checkResponses checks the owners' responses as the clients received them.
func (s *Shards) checkResponses() []Violation {
	var found []Violation
	by := map[int][]ShardOp{}
	for _, op := range s.ops {
		by[op.Part] = append(by[op.Part], op)
	}
	for _, ops := range by {
		sort.Slice(ops, func(i, j int) bool { return ops[i].Begun < ops[j].Begun })
		counted := map[[2]int]ShardOp{}
		var newest ShardOp
		for _, op := range ops {
			if before, ok := counted[[2]int{op.Token, op.Count}]; ok {
				found = append(found, Violation{"only one owner responds under each token", toJSON(before) + " and " + toJSON(op), op.Begun})
			}
			counted[[2]int{op.Token, op.Count}] = op
			if op.Token < newest.Token {
				if s.wasPaused(op.Node, newest.Begun-20_000_000, op.Begun) {
					s.c.exempt(pausedOwnerExemption)
				} else {
					found = append(found, Violation{"a former owner handles no new requests", toJSON(op) + " after " + toJSON(newest), op.Begun})
				}
			} else {
				newest = op
			}
		}
	}
	return found
}

func (s *Shards) counts() map[string]int {
	counts := map[string]int{"tenures": s.owned}
	for why, count := range s.failed {
		counts["failed: "+why] = count
	}
	return counts
}
