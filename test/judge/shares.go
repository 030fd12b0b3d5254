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

// Shares ask the owners of keys (docs/sharing.md): each part is owned by exactly one of the programs that take part.
// The token of each answer says by which ownership it was given. Seen from outside tokens never fall, and no two
// processes own at once. A process that stood still may learn late that it has lost a part: that is documented.
type Shares struct {
	c        *Cluster
	progress *Progress
	mu       sync.Mutex
	ops      []ShareOp
	failed   map[string]int
	strange  []Violation
	owned    int
	// When the processes stood still by their own account, by node.
	still map[string][][2]int64
}

type ShareOp struct {
	Asked string `json:"asked"`
	Key   string `json:"key"`
	Node  string `json:"node"`
	Pid   int    `json:"pid"`
	Part  int    `json:"part"`
	Token int    `json:"token"`
	Count int    `json:"count"`
	// When the owner began to answer, and when it had the answer.
	Begun int64 `json:"begun"`
	Ended int64 `json:"ended"`
	Call  int64 `json:"call"`
	Ret   int64 `json:"ret"`
}

func newShares(c *Cluster, progress *Progress) *Shares {
	return &Shares{c: c, progress: progress, failed: map[string]int{}, still: map[string][][2]int64{}}
}

func (s *Shares) prepare() error {
	for range 100 {
		well := 0
		for _, node := range s.c.up() {
			if node.ask("GET", asks+"/ask?key=a", "", 9*time.Second).status == 200 {
				well++
			}
		}
		if well == len(s.c.up()) {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("nobody answers")
}

func (s *Shares) clients() int { return 10 * s.c.times() }

func (s *Shares) client(id int, rng *rand.Rand, done <-chan struct{}) {
	for s.c.turn(done, rng); !isDone(done); s.c.turn(done, rng) {
		node := anyNode(s.c, rng)
		slow := 0
		if rng.Intn(5) == 0 {
			slow = rng.Intn(400)
		}
		if rng.Intn(25) == 0 {
			slow = 2500
		}
		s.ask(node, fmt.Sprintf("key%d", rng.Intn(40)), slow)
	}
}

// ask says whether it was answered.
func (s *Shares) ask(node *Node, key string, slow int) bool {
	op := ShareOp{Asked: node.name, Key: key, Call: now()}
	answer := node.ask("GET", fmt.Sprintf("%s/ask?key=%s&slow=%d", asks, key, slow), "", 10*time.Second)
	op.Ret = now()
	if !answer.read(&op) {
		var told struct{ Code string }
		_ = json.Unmarshal(answer.body, &told)
		s.mu.Lock()
		s.failed[fmt.Sprintf("%d %s", answer.status, told.Code)]++
		s.mu.Unlock()
		return false
	}
	s.progress.succeeded()
	s.mu.Lock()
	s.ops = append(s.ops, op)
	s.mu.Unlock()
	return true
}

func (s *Shares) finish() {
	for _, node := range s.c.up() {
		for i := range 40 {
			if !s.ask(node, fmt.Sprintf("key%d", i), 0) {
				break // Each further key would take as long.
			}
		}
	}
}

type shareSaid struct {
	At int64
	// When it began to stand still, for "stood".
	From      int64
	Node      string
	Pid       int
	What, Why string
	Part      int
	Token     int
}

// tenure is a time for which a process owned a part.
type tenure struct {
	node                     string
	pid, part, token         int
	start, signal, stop, end int64
}

func (s *Shares) tenures() []tenure {
	files, _ := filepath.Glob(filepath.Join(s.c.dir, "*.share"))
	found := map[[2]int]*tenure{}
	var odd []tenure
	last := map[int]int64{}
	for _, name := range files {
		file, err := os.Open(name)
		must(err)
		in := bufio.NewScanner(file)
		for in.Scan() {
			var said shareSaid
			if json.Unmarshal(in.Bytes(), &said) != nil {
				continue
			}
			last[said.Pid] = max(last[said.Pid], said.At)
			if said.What == "stood" {
				s.still[said.Node] = append(s.still[said.Node], [2]int64{said.From, said.At})
				continue
			}
			if said.What == "answer" {
				s.strange = append(s.strange, Violation{"`answer` is called only while the program holds the lock of the part",
					fmt.Sprintf("%s was asked for part %d, which it had not", said.Node, said.Part), said.At})
				continue
			}
			key := [2]int{said.Part, said.Token}
			each := found[key]
			switch said.What {
			case "start":
				if each != nil {
					odd = append(odd, *each)
				}
				found[key] = &tenure{node: said.Node, pid: said.Pid, part: said.Part, token: said.Token, start: said.At}
			case "signal":
				each.signal = said.At
			case "stop":
				each.stop = said.At
			case "stopped":
				each.end = said.At
			}
		}
		file.Close()
	}
	for _, each := range found {
		odd = append(odd, *each)
	}
	sort.Slice(odd, func(i, j int) bool { return odd[i].start < odd[j].start })
	return odd
}

// stood says whether the process of a node stood still, or was killed, between two times.
func (s *Shares) stood(name string, from, to int64) bool {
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

const stoodStill = "a process that stood still may learn late that it has lost a part"
const notStopped = "`stop` is not called where a process stood still while it lost a part"

func (s *Shares) check() []Violation {
	lines(s.c, "history.jsonl", s.ops)
	tenures := s.tenures()
	s.owned = len(tenures)
	var found []Violation
	parts := map[int][]tenure{}
	for _, each := range tenures {
		if each.stop == 0 && each.signal > 0 && overlaps(s.still[each.node], each.signal-1_000_000, each.signal) {
			s.c.excuse(notStopped)
			each.end = each.signal
		}
		if each.end == 0 {
			// It was killed, or still runs.
			if each.end = s.c.ended[each.pid]; each.end == 0 {
				each.end = open
			}
		}
		parts[each.part] = append(parts[each.part], each)
	}
	for _, all := range parts {
		for i, a := range all {
			for _, b := range all[i+1:] {
				if b.start >= a.end {
					if b.token <= a.token {
						found = append(found, Violation{"the tokens of a part rise", fmt.Sprintf("%+v %+v", a, b), b.start})
					}
					continue
				}
				if s.stood(a.node, b.start-20_000_000, a.end) {
					s.c.excuse(stoodStill)
					continue
				}
				promise := "each part is owned by exactly one program"
				if a.signal > 0 && a.signal <= b.start {
					promise = "the old owner has ended its work before the new one starts"
					if a.stop > b.start {
						promise = "`stop` is called only while the program holds the lock of the part"
					}
				}
				found = append(found, Violation{promise, fmt.Sprintf("%s has part %d (token %d) from %.3f, signal %.3f, stop %.3f to %.3f; %s (token %d) from %.3f",
					a.node, a.part, a.token, s.c.since(a.start), s.c.since(a.signal), s.c.since(a.stop), s.c.since(a.end), b.node, b.token, s.c.since(b.start)), b.start})
			}
		}
	}
	return append(append(found, s.strange...), s.answers()...)
}

func (c *Cluster) since(at int64) float64 { return float64(at-c.began) / 1e6 }

// answers judges what came from the owners, as those see it who asked.
func (s *Shares) answers() []Violation {
	var found []Violation
	by := map[int][]ShareOp{}
	for _, op := range s.ops {
		by[op.Part] = append(by[op.Part], op)
	}
	for _, ops := range by {
		sort.Slice(ops, func(i, j int) bool { return ops[i].Begun < ops[j].Begun })
		counted := map[[2]int]ShareOp{}
		var newest ShareOp
		for _, op := range ops {
			if before, ok := counted[[2]int{op.Token, op.Count}]; ok {
				found = append(found, Violation{"one owner answers", textOf(before) + " and " + textOf(op), op.Begun})
			}
			counted[[2]int{op.Token, op.Count}] = op
			if op.Token < newest.Token {
				if s.stood(op.Node, newest.Begun-20_000_000, op.Begun) {
					s.c.excuse(stoodStill)
				} else {
					found = append(found, Violation{"no former owner begins to answer", textOf(op) + " after " + textOf(newest), op.Begun})
				}
			} else {
				newest = op
			}
		}
	}
	return found
}

func (s *Shares) counts() map[string]int {
	counts := map[string]int{"tenures": s.owned}
	for why, count := range s.failed {
		counts["failed: "+why] = count
	}
	return counts
}
