package main

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	api    = "http://127.0.0.1:7980"
	consul = "http://127.0.0.1:8500"
	asks   = "http://127.0.0.1:9100" // what share.mjs answers
)

// Node is a host with an agent.
type Node struct {
	i      int
	name   string
	dir    string
	bare   bool     // it keeps nothing: each start is a new member
	clock  *os.File // eight bytes: how far its wall clock is wrong
	http   *http.Client
	extra  []string // arguments of its first start alone, such as --replace
	mu     sync.Mutex
	cmd    *exec.Cmd
	wanted bool // it is to run: it is started again where it ends by itself
	gone   bool // it left the ring for good
	leaves bool // it was asked to, and its agent ends by itself
	paused int64
	exited chan struct{}
	// Spans in which the process did not run, for judging what a paused holder may do.
	pauses [][2]int64
	slow   atomic.Int32
	// Whether the agent runs the released build at its next start.
	old atomic.Bool
}

// Cluster is the agents of one run, and what happened to them.
type Cluster struct {
	Hosts
	Pace
	Excuses
	options Options
	dir     string
	shim    string
	code    string // file with the join code, where the cluster was begun with --new
	nodes   []*Node
	mu      sync.Mutex
	log     []Event
	ended   map[int]int64 // by process: when an agent ended
	broken  []Violation
	began   int64
}

// Event is something that the harness did, or saw an agent do.
type Event struct {
	At   int64  `json:"at"`
	What string `json:"what"`
	// Kind is set for the beginning of a fault.
	Kind string `json:"kind,omitempty"`
}

func (c *Cluster) say(kind, format string, words ...any) {
	event := Event{now(), fmt.Sprintf(format, words...), kind}
	c.mu.Lock()
	c.log = append(c.log, event)
	c.mu.Unlock()
	fmt.Printf("%8.3f %s\n", float64(event.At-c.began)/1e6, event.What)
}

// breaks notes a promise that an agent itself has broken, whatever its clients do.
func (c *Cluster) breaks(promise, format string, words ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.broken = append(c.broken, Violation{promise, fmt.Sprintf(format, words...), now()})
}

func (c *Cluster) open(count, all int) {
	c.began, c.ended = now(), map[int]int64{}
	c.build(all)
	for i := 1; i <= all; i++ {
		dir := fmt.Sprintf("/run/n%d", i)
		must(os.MkdirAll(dir, 0o755))
		// A disk of its own, so that it can be full.
		must(syscall.Mount("judge", dir, "tmpfs", 0, "size=160m"))
		clock, err := os.Create(filepath.Join(c.dir, fmt.Sprintf("clock%d", i)))
		must(err)
		node := &Node{i: i, name: fmt.Sprintf("n%d", i), dir: dir, clock: clock, http: c.client(i)}
		node.skew(c.usual(node))
		node.bare = i > count-c.options.bare && (i <= count || c.options.bare == count)
		// A ring that the released build has founded is the one that an upgrade meets.
		node.old.Store(slices.Contains(c.options.faults, "release") || c.options.mixed && i%2 == 1)
		c.nodes = append(c.nodes, node)
	}
	if c.options.join {
		must(c.start(c.nodes[0]))
		must(c.ready(c.nodes[:1], 30*time.Second))
		c.renewCode()
		for _, node := range c.nodes[1:count] {
			must(c.start(node))
		}
	} else {
		for _, node := range c.nodes[:count] {
			must(c.start(node))
		}
	}
	must(c.ready(c.nodes[:count], 60*time.Second))
}

// renewCode asks an agent that runs for the line with which others join: it names agents that are there.
func (c *Cluster) renewCode() {
	if !c.options.join {
		return
	}
	c.code = filepath.Join(c.dir, "join")
	for _, node := range c.up() {
		if out, err := c.cli(node, "cluster", "code", "--quiet"); err == nil {
			must(os.WriteFile(c.code, []byte(out), 0o600))
			return
		}
	}
}

// keep copies the disks to the folder of the run.
func (c *Cluster) keep() {
	for _, node := range c.nodes {
		c.kill(node)
		_ = os.Remove(filepath.Join(node.dir, "fill"))
		must(command("", "", "cp", "-r", node.dir, c.dir))
	}
}

// usual is how far the wall clock of a host is wrong without any fault.
func (c *Cluster) usual(node *Node) time.Duration {
	if node.i == 1 {
		return c.options.skew
	}
	return 0
}

func (n *Node) data() string { return filepath.Join(n.dir, "data") }

// skew sets how far the wall clock of the host is wrong.
func (n *Node) skew(by time.Duration) {
	var bytes [8]byte
	binary.LittleEndian.PutUint64(bytes[:], uint64(by.Nanoseconds()))
	_, err := n.clock.WriteAt(bytes[:], 0)
	must(err)
}

// frail says that most members keep nothing: if they are killed at once, the ring has ended.
func (c *Cluster) frail() bool { return 2*c.options.bare > c.options.nodes }

// frozen says that too few voters of the ring are up, as agents with a disk see it: a slow ring goes on by itself.
func (c *Cluster) frozen() bool {
	for _, node := range c.up() {
		if !node.bare && strings.Contains(string(node.ask("GET", api+"/v1/doctor", "", 5*time.Second).body), "ring.frozen") {
			return true
		}
	}
	return false
}

// hasRows says whether the agents keep rows: beside members that keep nothing they cannot.
func (c *Cluster) hasRows() bool {
	return c.options.kind == "rows" || c.options.kind == "locks" && c.options.bare == 0
}

func (c *Cluster) arguments(node *Node) []string {
	o := c.options
	murmur := o.murmur
	if node.old.Load() {
		murmur = o.released
	}
	words := []string{murmur, "agent", "--name", node.name, "--bind", c.ip(node.i) + ":7946",
		"--api", strings.TrimPrefix(api, "http://"), "--consul", strings.TrimPrefix(consul, "http://"),
		"--lock-ttl", fmt.Sprint(o.ttl)}
	if node.bare {
		words = append(words, "--ephemeral")
	} else {
		words = append(words, "--data-dir", node.data(), "--data-reserve", "16")
	}
	if c.hasRows() {
		words = append(words, "--kv")
	}
	if o.kind == "shares" {
		words = append(words, "--program", o.share)
	}
	switch {
	case o.join && node.i == 1 && node.extra == nil:
		words = append(words, "--new")
	case o.join:
		words = append(words, "--join", c.code)
	default:
		words = append(words, "--seeds", c.ip(1)+":7946,"+c.ip(2)+":7946,"+c.ip(3)+":7946")
		if c.frail() {
			words = append(words, "--expect", "3")
		} else if node.i <= o.nodes && !node.bare {
			words = append(words, "--expect", fmt.Sprint(o.nodes-o.bare))
		}
	}
	return append(words, node.extra...)
}

func (c *Cluster) start(node *Node) error {
	node.mu.Lock()
	defer node.mu.Unlock()
	if node.cmd != nil {
		return errors.New(node.name + " runs")
	}
	log, err := os.OpenFile(filepath.Join(c.dir, node.name+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	if err != nil {
		return err
	}
	defer log.Close()
	fmt.Fprintf(log, "--- started at %.3f\n", float64(now()-c.began)/1e6)
	cmd := exec.Command("node", c.arguments(node)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.Dir = c.dir
	home := node.dir
	if node.bare {
		if home, err = os.MkdirTemp("/run", node.name+"-"); err != nil {
			return err
		}
		cmd.Dir = home
	}
	cmd.Env = append(os.Environ(), "LD_PRELOAD="+c.shim, "JUDGE_CLOCK="+node.clock.Name(),
		"JUDGE_LOG="+filepath.Join(c.dir, node.name+".share"), "HOME="+home)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := inside(c.ns(node.i), cmd.Start); err != nil {
		return err
	}
	exited := make(chan struct{})
	node.cmd, node.wanted, node.exited = cmd, true, exited
	go c.watch(node, cmd, exited)
	return nil
}

// watch starts an agent again where systemd would.
func (c *Cluster) watch(node *Node, cmd *exec.Cmd, exited chan struct{}) {
	err := cmd.Wait()
	c.mu.Lock()
	c.ended[cmd.Process.Pid] = now()
	c.mu.Unlock()
	// With a code it has to keep its key.
	if left, _ := os.ReadDir(cmd.Dir); node.bare && !c.options.join && len(left) > 0 {
		c.breaks("an agent that keeps nothing writes nothing to a disk", "%s wrote %s", node.name, left[0].Name())
	}
	node.mu.Lock()
	if node.cmd != cmd { // Its twin runs.
		close(exited)
		node.mu.Unlock()
		return
	}
	node.cmd = nil
	if node.paused != 0 {
		node.pauses = append(node.pauses, [2]int64{node.paused, now()})
		node.paused = 0
	}
	wanted, leaves := node.wanted, node.leaves
	close(exited)
	node.mu.Unlock()
	if !wanted {
		return
	}
	code := cmd.ProcessState.ExitCode()
	c.say("", "%s ended by itself: %d %v", node.name, code, err)
	if node.bare && !leaves {
		c.breaks("an agent that keeps nothing continues as a new member when it was removed", "%s ended with code %d", node.name, code)
	}
	if leaves || code >= 2 && code <= 5 {
		node.mu.Lock()
		node.gone = true
		node.mu.Unlock()
		return
	}
	time.Sleep(time.Second)
	node.mu.Lock()
	wanted = node.wanted && !node.gone
	node.mu.Unlock()
	if wanted {
		_ = c.start(node)
	}
}

func (n *Node) pausedSince() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused
}

// signal sends to the process of the agent alone. It returns whether there was one.
func (n *Node) signal(signal syscall.Signal) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.cmd == nil || n.cmd.Process.Signal(signal) != nil {
		return false
	}
	switch {
	case signal == syscall.SIGSTOP:
		n.paused = now()
	case signal == syscall.SIGCONT && n.paused != 0:
		n.pauses = append(n.pauses, [2]int64{n.paused, now()})
		n.paused = 0
	}
	return true
}

func (c *Cluster) end(node *Node, signal syscall.Signal, patience time.Duration) {
	node.mu.Lock()
	node.wanted = false
	exited := node.exited
	runs := node.cmd != nil
	node.mu.Unlock()
	if !runs {
		return
	}
	node.signal(signal)
	select {
	case <-exited:
	case <-time.After(patience):
		if node.pausedSince() == 0 {
			c.breaks("an agent that is told to end does so", "%s still ran after %v", node.name, patience)
		}
		node.signal(syscall.SIGKILL)
		<-exited
	}
}

func (c *Cluster) kill(node *Node) { c.end(node, syscall.SIGKILL, 5*time.Second) }

// up are the agents that clients may ask: those that are to run.
func (c *Cluster) up() []*Node {
	var found []*Node
	for _, node := range c.nodes {
		node.mu.Lock()
		if node.cmd != nil && !node.gone {
			found = append(found, node)
		}
		node.mu.Unlock()
	}
	return found
}

func (c *Cluster) cli(node *Node, words ...string) (string, error) {
	cmd := exec.Command("node", append([]string{c.options.murmur}, words...)...)
	cmd.Env = append(os.Environ(), "MURMUR_API="+api, "HOME="+node.dir, "MURMUR_DATA_DIR="+node.data())
	var out, problems strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &problems
	if err := inside(c.ns(node.i), cmd.Run); err != nil {
		return out.String(), fmt.Errorf("murmur %s: %w: %s", strings.Join(words, " "), err, problems.String())
	}
	return out.String(), nil
}

// Answer is an answer of an agent; status 0 where there was none.
type Answer struct {
	status int
	body   []byte
	header http.Header
	err    error
}

// refused says that nothing was done: nobody heard the request, or an agent that stops (408 api.closed).
func (a Answer) refused() bool {
	return a.status == 408 || a.err != nil && (errors.Is(a.err, syscall.ECONNREFUSED) || errors.Is(a.err, syscall.ENETUNREACH))
}

func (a Answer) read(into any) bool { return a.status == 200 && json.Unmarshal(a.body, into) == nil }

// waits notes a request that has no answer after a second: other clients ask other agents then.
func (n *Node) waits() (answered func()) {
	timer := time.AfterFunc(time.Second, func() { n.slow.Add(1) })
	return func() {
		if !timer.Stop() {
			n.slow.Add(-1)
		}
	}
}

func (n *Node) ask(method, url, body string, patience time.Duration) Answer {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	must(err)
	defer n.waits()()
	client := *n.http
	client.Timeout = patience
	response, err := client.Do(request)
	if err != nil {
		return Answer{err: err}
	}
	defer response.Body.Close()
	bytes, err := io.ReadAll(response.Body)
	if err != nil {
		return Answer{err: err}
	}
	return Answer{response.StatusCode, bytes, response.Header, nil}
}

type clusterAnswer struct {
	Epoch   int
	Agreed  bool
	Members int
}

// ready waits until these agents are ready members of one ring, and locks are granted.
func (c *Cluster) ready(nodes []*Node, within time.Duration) error {
	end := time.Now().Add(within)
	why := ""
	for time.Now().Before(end) {
		well := 0
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(node *Node) bool {
			node.mu.Lock()
			defer node.mu.Unlock()
			return node.gone
		})
		for _, node := range nodes {
			var told clusterAnswer
			if ready := node.ask("GET", api+"/readyz", "", 2*time.Second); ready.status != 200 {
				why = fmt.Sprintf("%s: %s %v", node.name, ready.body, ready.err)
				continue
			}
			answer := node.ask("GET", api+"/v1/cluster", "", 2*time.Second)
			if !answer.read(&told) || told.Members < len(nodes) {
				why = fmt.Sprintf("%s: %s", node.name, answer.body)
				continue
			}
			if read := node.ask("GET", consul+"/v1/kv/none", "", 4*time.Second); read.status != 404 {
				why = fmt.Sprintf("%s: %s", node.name, read.body)
				continue
			}
			well++
		}
		if well == len(nodes) {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("not ready after %v: %s", within, why)
}

// settled waits until no movement is under way, as the agents say.
func (c *Cluster) settled(within time.Duration) error {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		up := c.up()
		well := 0
		for _, node := range up {
			var told struct{ Settled bool }
			if node.ask("GET", api+"/v1/status", "", 2*time.Second).read(&told) && told.Settled {
				well++
			}
		}
		if well == len(up) {
			return nil
		}
	}
	return fmt.Errorf("not settled after %v", within)
}

// member waits until an agent owns its ranges. It is ready, and the ring is settled, also before it has asked for them.
func (node *Node) member(within time.Duration) error {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		var info struct{ HostID string }
		var status struct {
			Nodes []struct{ HostID, State string }
		}
		if !node.ask("GET", api+"/v1/info", "", 2*time.Second).read(&info) ||
			!node.ask("GET", api+"/v1/status", "", 2*time.Second).read(&status) {
			continue
		}
		for _, each := range status.Nodes {
			if each.HostID == info.HostID && each.State == "normal" {
				return nil
			}
		}
	}
	return fmt.Errorf("%s is no member after %v", node.name, within)
}

// compared has all copies compared, and waits until no node lacks rows.
func (c *Cluster) compared(within time.Duration) error {
	if c.options.kind != "rows" && c.options.kind != "locks" {
		return nil
	}
	begun := time.Now()
	for time.Since(begun) < within {
		up := c.up()
		_ = up[0].ask("POST", api+"/v1/repair", "{}", 5*time.Second)
		time.Sleep(6 * time.Second) // Gossip tells the others every five seconds.
		var told struct{ Behind []struct{ Name string } }
		if up[0].ask("GET", api+"/v1/repair", "", 2*time.Second).read(&told) && len(told.Behind) == 0 {
			return nil
		}
	}
	return fmt.Errorf("not compared after %v", within)
}
