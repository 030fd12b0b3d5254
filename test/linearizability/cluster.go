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

// api is the URL of the agent on a host. --tls changes its scheme.
var api = "http://127.0.0.1:7980"

const (
	consul   = "http://127.0.0.1:8500"
	shardAPI = "http://127.0.0.1:9100" // served by share.mjs
)

// Node is one virtual host and the agent that runs on it.
type Node struct {
	i         int
	name      string
	dc        int
	dir       string
	ephemeral bool          // has no data directory, so each start creates a new member
	clock     *os.File      // holds the wall clock offset that preload/clock.c reads
	offsets   []ClockOffset // every offset that the clock has had, oldest first
	http      *http.Client
	extra     []string // additional agent arguments, such as --replace
	mu        sync.Mutex
	cmd       *exec.Cmd
	shouldRun bool // restart the agent if it exits by itself
	gone      bool // has left the ring permanently
	isLeaving bool // is being decommissioned, so the agent is expected to exit
	paused    int64
	exited    chan struct{}
	// Periods in which the process was stopped by SIGSTOP. Checkers exempt paused lock holders.
	pauses [][2]int64
	// The number of requests that have waited more than a second for a response.
	slow atomic.Int32
	// Whether the agent runs the released build at its next start.
	runsRelease atomic.Bool
}

// Cluster holds the agents of one run and the log of what happened to them.
type Cluster struct {
	Hosts
	RateLimiter
	Exemptions
	options       Options
	dir           string
	clockLibrary  string
	joinTokenPath string // path of the join token, if the cluster was created with --new
	nodes         []*Node
	mu            sync.Mutex
	log           []Event
	exitTimes     map[int]int64 // exit time of each agent process, by PID
	violations    []Violation
	began         int64
}

// Event is a timeline entry: an action of the judge, or something it observed in an agent.
type Event struct {
	At   int64  `json:"at"`
	What string `json:"what"`
	// Kind is the fault's name if this event starts a fault, and empty otherwise.
	Kind string `json:"kind,omitempty"`
}

func (c *Cluster) logEvent(kind, format string, args ...any) {
	event := Event{now(), fmt.Sprintf(format, args...), kind}
	c.mu.Lock()
	c.log = append(c.log, event)
	c.mu.Unlock()
	fmt.Printf("%8.3f %s\n", float64(event.At-c.began)/1e6, event.What)
}

// addViolation records a violation that shows in an agent's own behavior, not in a client history.
func (c *Cluster) addViolation(guarantee, format string, args ...any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.violations = append(c.violations, Violation{guarantee, fmt.Sprintf(format, args...), now()})
}

// bootstrap creates `all` hosts, starts agents on the first `count`, and waits until they are
// ready.
func (c *Cluster) bootstrap(count, all int) {
	c.began, c.exitTimes = now(), map[int]int64{}
	c.createNetwork(all)
	if c.options.tls {
		c.enableTLS()
	}
	diskSize := "size=160m"
	if c.hasRewrites() {
		diskSize = "size=768m" // Streaming pauses below 512 MiB once a store has 128 MiB.
	}
	for i := 1; i <= all; i++ {
		dir := fmt.Sprintf("/run/n%d", i)
		must(os.MkdirAll(dir, 0o755))
		// Each host has its own small file system, so that a fault can fill it.
		must(syscall.Mount("judge", dir, "tmpfs", 0, diskSize))
		clock, err := os.Create(filepath.Join(c.dir, fmt.Sprintf("clock%d", i)))
		must(err)
		node := &Node{i: i, name: fmt.Sprintf("n%d", i), dc: c.dc(i), dir: dir, clock: clock, http: c.client(i)}
		node.setClockOffset(c.baseClockOffset(node))
		node.ephemeral = i > count-c.options.ephemeral && (i <= count || c.options.ephemeral == count)
		// For upgrade tests the released build bootstraps the ring, as it would in production.
		node.runsRelease.Store(slices.Contains(c.options.faults, "release") || c.options.mixed && i%2 == 1)
		c.nodes = append(c.nodes, node)
	}
	if c.options.join {
		must(c.start(c.nodes[0]))
		must(c.awaitReady(c.nodes[:1], 30*time.Second))
		c.refreshJoinToken()
		for _, node := range c.nodes[1:count] {
			must(c.start(node))
		}
	} else {
		for _, node := range c.nodes[:count] {
			must(c.start(node))
		}
	}
	must(c.awaitReady(c.nodes[:count], 60*time.Second))
}

// refreshJoinToken fetches a new join token from a running agent, so that its seed addresses are
// current.
func (c *Cluster) refreshJoinToken() {
	if !c.options.join {
		return
	}
	c.joinTokenPath = filepath.Join(c.dir, "join")
	for _, node := range c.up() {
		if out, err := c.cli(node, "cluster", "join-token", "--quiet"); err == nil {
			must(os.WriteFile(c.joinTokenPath, []byte(out), 0o600))
			return
		}
	}
}

// saveDisks kills the agents and copies their disks to the run's directory.
func (c *Cluster) saveDisks() {
	for _, node := range c.nodes {
		c.kill(node)
		_ = os.Remove(filepath.Join(node.dir, "fill"))
		must(runCommand("", "", "cp", "-r", node.dir, c.dir))
	}
}

// baseClockOffset returns a host's wall clock offset in the absence of faults.
func (c *Cluster) baseClockOffset(node *Node) time.Duration {
	if node.i == 1 {
		return c.options.skew
	}
	return 0
}

func (n *Node) dataDir() string { return filepath.Join(n.dir, "data") }

// setClockOffset sets the offset of the host's wall clock from real time.
func (n *Node) setClockOffset(by time.Duration) {
	var bytes [8]byte
	binary.LittleEndian.PutUint64(bytes[:], uint64(by.Nanoseconds()))
	n.mu.Lock()
	defer n.mu.Unlock()
	n.offsets = append(n.offsets, ClockOffset{now(), by})
	_, err := n.clock.WriteAt(bytes[:], 0)
	must(err)
}

// ClockOffset is the offset of a host's wall clock from the given time until it is set again.
type ClockOffset struct {
	from int64
	by   time.Duration
}

// findMaxClockOffset returns how far any host's wall clock was from real time within a period.
func (c *Cluster) findMaxClockOffset(from, to int64) time.Duration {
	var largest time.Duration
	for _, node := range c.nodes {
		node.mu.Lock()
		for i, offset := range node.offsets {
			hasEnded := i+1 < len(node.offsets) && node.offsets[i+1].from < from
			if offset.from <= to && !hasEnded {
				largest = max(largest, offset.by.Abs())
			}
		}
		node.mu.Unlock()
	}
	return largest
}

// hasEphemeralMajority reports whether most members are ephemeral. Killing those at the same time
// loses the ring's quorum permanently.
func (c *Cluster) hasEphemeralMajority() bool { return 2*c.options.ephemeral > c.options.nodes }

// hasLostRingQuorum reports whether a persistent agent finds too few ring voters up. This
// distinguishes a stuck ring from one that is only slow to recover.
func (c *Cluster) hasLostRingQuorum() bool {
	for _, node := range c.up() {
		if !node.ephemeral && strings.Contains(string(node.request("GET", api+"/v1/doctor", "", 5*time.Second).body), "ring.frozen") {
			return true
		}
	}
	return false
}

// hasRows reports whether the agents run the key-value store, which ephemeral members rule out.
func (c *Cluster) hasRows() bool {
	return c.options.kind == "rows" || c.options.kind == "locks" && c.options.ephemeral == 0
}

func (c *Cluster) arguments(node *Node) []string {
	o := c.options
	murmur := o.murmur
	if node.runsRelease.Load() {
		murmur = o.released
	}
	args := []string{murmur, "agent", "--name", node.name, "--bind", c.ip(node.i) + ":7946",
		"--consul", strings.TrimPrefix(consul, "http://"),
		"--dc", fmt.Sprintf("dc%d", node.dc), "--lock-ttl", fmt.Sprint(o.ttl)}
	if o.kind == "holders" {
		args = append(args, c.remoteAPIArguments(node)...)
	} else {
		args = append(args, "--api", strings.TrimPrefix(api, "http://"))
	}
	if node.ephemeral {
		args = append(args, "--ephemeral")
	} else {
		args = append(args, "--data-dir", node.dataDir(), "--min-free-disk", "16")
	}
	if c.hasRows() {
		args = append(args, "--kv")
	}
	if o.kind == "shares" {
		args = append(args, "--program", o.share)
	}
	switch {
	case o.join && node.i == 1 && node.extra == nil:
		args = append(args, "--new")
	case o.join:
		args = append(args, "--join", c.joinTokenPath)
	default:
		args = append(args, "--seeds", c.ip(1)+":7946,"+c.ip(2)+":7946,"+c.ip(3)+":7946", "--encryption", "off")
		if c.hasEphemeralMajority() {
			args = append(args, "--expect", "3")
		} else if node.i <= o.nodes && !node.ephemeral {
			args = append(args, "--expect", fmt.Sprint(o.nodes-o.ephemeral))
		}
	}
	return append(args, node.extra...)
}

func (c *Cluster) start(node *Node) error {
	node.mu.Lock()
	defer node.mu.Unlock()
	if node.cmd != nil {
		return errors.New(node.name + " is already running")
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
	if node.ephemeral {
		if home, err = os.MkdirTemp("/run", node.name+"-"); err != nil {
			return err
		}
		cmd.Dir = home
	}
	cmd.Env = append(os.Environ(), "LD_PRELOAD="+c.clockLibrary, "JUDGE_CLOCK="+node.clock.Name(),
		"JUDGE_LOG="+filepath.Join(c.dir, node.name+".share"), "HOME="+home)
	// Linux shares the CPU between sessions, so a busy agent then delays the others less.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := inNamespace(c.ns(node.i), cmd.Start); err != nil {
		return err
	}
	exited := make(chan struct{})
	node.cmd, node.shouldRun, node.exited = cmd, true, exited
	go c.supervise(node, cmd, exited)
	return nil
}

// supervise waits for the agent to exit, and restarts it in the cases in which systemd would.
func (c *Cluster) supervise(node *Node, cmd *exec.Cmd, exited chan struct{}) {
	err := cmd.Wait()
	c.mu.Lock()
	c.exitTimes[cmd.Process.Pid] = now()
	c.mu.Unlock()
	left, _ := os.ReadDir(cmd.Dir)
	// An ephemeral agent that uses a join token has to store its key, so it is exempt.
	if node.ephemeral && !c.options.join && len(left) > 0 {
		c.addViolation("an ephemeral agent writes no files", "%s wrote %s", node.name, left[0].Name())
	}
	node.mu.Lock()
	if node.cmd != cmd { // The twin fault has started another process for this node.
		close(exited)
		node.mu.Unlock()
		return
	}
	node.cmd = nil
	if node.paused != 0 {
		node.pauses = append(node.pauses, [2]int64{node.paused, now()})
		node.paused = 0
	}
	shouldRun, isLeaving := node.shouldRun, node.isLeaving
	close(exited)
	node.mu.Unlock()
	if !shouldRun {
		return
	}
	code := cmd.ProcessState.ExitCode()
	c.logEvent("", "%s exited by itself: %d %v", node.name, code, err)
	if node.ephemeral && !isLeaving {
		c.addViolation("a removed ephemeral agent rejoins as a new member", "%s exited with code %d", node.name, code)
	}
	if isLeaving || code >= 2 && code <= 5 {
		node.mu.Lock()
		node.gone = true
		node.mu.Unlock()
		return
	}
	time.Sleep(time.Second)
	node.mu.Lock()
	shouldRun = node.shouldRun && !node.gone
	node.mu.Unlock()
	if shouldRun {
		_ = c.start(node)
	}
}

func (n *Node) pausedSince() int64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.paused
}

// signal sends a signal to the agent's process, not its group. It returns false if none is running.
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

// terminate signals the agent and waits for it to exit. After the timeout it sends SIGKILL.
func (c *Cluster) terminate(node *Node, signal syscall.Signal, timeout time.Duration) {
	node.mu.Lock()
	node.shouldRun = false
	exited := node.exited
	runs := node.cmd != nil
	node.mu.Unlock()
	if !runs {
		return
	}
	node.signal(signal)
	select {
	case <-exited:
	case <-time.After(timeout):
		if node.pausedSince() == 0 {
			c.addViolation("an agent exits when it is signalled to stop", "%s was still running after %v", node.name, timeout)
		}
		node.signal(syscall.SIGKILL)
		<-exited
	}
}

func (c *Cluster) kill(node *Node) { c.terminate(node, syscall.SIGKILL, 5*time.Second) }

// up returns the nodes that have an agent process and have not left the ring.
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

func (c *Cluster) cli(node *Node, args ...string) (string, error) {
	cmd := exec.Command("node", append([]string{c.options.murmur}, args...)...)
	cmd.Env = append(os.Environ(), "MURMUR_API="+api, "HOME="+node.dir, "MURMUR_DATA_DIR="+node.dataDir())
	var out, problems strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &problems
	if err := inNamespace(c.ns(node.i), cmd.Run); err != nil {
		return out.String(), fmt.Errorf("murmur %s: %w: %s", strings.Join(args, " "), err, problems.String())
	}
	return out.String(), nil
}

// Response is an agent's HTTP response. The status is 0 if none arrived.
type Response struct {
	status int
	body   []byte
	header http.Header
	err    error
}

// wasNotExecuted reports whether the request certainly had no effect: the connection failed, or the
// agent was shutting down (408 api.closed).
func (a Response) wasNotExecuted() bool {
	return a.status == 408 || a.err != nil && (errors.Is(a.err, syscall.ECONNREFUSED) || errors.Is(a.err, syscall.ENETUNREACH))
}

func (a Response) decode(into any) bool {
	return a.status == 200 && json.Unmarshal(a.body, into) == nil
}

// trackRequest marks the node as slow if a request takes more than a second, so that other clients
// avoid it. The caller calls the returned function when the request ends.
func (n *Node) trackRequest() (finish func()) {
	timer := time.AfterFunc(time.Second, func() { n.slow.Add(1) })
	return func() {
		if !timer.Stop() {
			n.slow.Add(-1)
		}
	}
}

func (n *Node) request(method, url, body string, timeout time.Duration) Response {
	request, err := http.NewRequest(method, url, strings.NewReader(body))
	must(err)
	defer n.trackRequest()()
	client := *n.http
	client.Timeout = timeout
	response, err := client.Do(request)
	if err != nil {
		return Response{err: err}
	}
	defer response.Body.Close()
	bytes, err := io.ReadAll(response.Body)
	if err != nil {
		return Response{err: err}
	}
	return Response{response.StatusCode, bytes, response.Header, nil}
}

type clusterResponse struct {
	Epoch   int
	Agreed  bool
	Members int
}

// awaitReady waits until the given agents are ready members of one ring and the lock service
// responds.
func (c *Cluster) awaitReady(nodes []*Node, within time.Duration) error {
	end := time.Now().Add(within)
	why := ""
	for time.Now().Before(end) {
		readyCount := 0
		nodes = slices.DeleteFunc(slices.Clone(nodes), func(node *Node) bool {
			node.mu.Lock()
			defer node.mu.Unlock()
			return node.gone
		})
		for _, node := range nodes {
			var parsed clusterResponse
			if ready := node.request("GET", api+"/readyz", "", 2*time.Second); ready.status != 200 {
				why = fmt.Sprintf("%s: %s %v", node.name, ready.body, ready.err)
				continue
			}
			reply := node.request("GET", api+"/v1/cluster", "", 2*time.Second)
			if !reply.decode(&parsed) || parsed.Members < len(nodes) {
				why = fmt.Sprintf("%s: %s", node.name, reply.body)
				continue
			}
			if read := node.request("GET", consul+"/v1/kv/none", "", 4*time.Second); read.status != 404 {
				why = fmt.Sprintf("%s: %s", node.name, read.body)
				continue
			}
			readyCount++
		}
		if readyCount == len(nodes) {
			return nil
		}
		time.Sleep(200 * time.Millisecond)
	}
	return fmt.Errorf("not ready after %v: %s", within, why)
}

// awaitSettled waits until every running agent reports that no range movement is in progress.
func (c *Cluster) awaitSettled(within time.Duration) error {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		up := c.up()
		readyCount := 0
		for _, node := range up {
			var parsed struct{ Settled bool }
			if node.request("GET", api+"/v1/status", "", 2*time.Second).decode(&parsed) && parsed.Settled {
				readyCount++
			}
		}
		if readyCount == len(up) {
			return nil
		}
	}
	return fmt.Errorf("not settled after %v", within)
}

// awaitMembership waits until the agent owns its ranges. Readiness and a settled ring do not imply
// this: both also hold before the agent has requested to join.
func (node *Node) awaitMembership(within time.Duration) error {
	for end := time.Now().Add(within); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		var info struct{ HostID string }
		var status struct {
			Nodes []struct{ HostID, State string }
		}
		if !node.request("GET", api+"/v1/info", "", 2*time.Second).decode(&info) ||
			!node.request("GET", api+"/v1/status", "", 2*time.Second).decode(&status) {
			continue
		}
		for _, each := range status.Nodes {
			if each.HostID == info.HostID && each.State == "normal" {
				return nil
			}
		}
	}
	return fmt.Errorf("%s is not a member after %v", node.name, within)
}

// repairAll triggers repair until no node is reported to be missing rows.
func (c *Cluster) repairAll(within time.Duration) error {
	if c.options.kind != "rows" && c.options.kind != "locks" {
		return nil
	}
	begun := time.Now()
	for time.Since(begun) < within {
		up := c.up()
		_ = up[0].request("POST", api+"/v1/repair", "{}", 5*time.Second)
		time.Sleep(6 * time.Second) // Repair progress is gossiped every five seconds.
		var parsed struct{ Behind []struct{ Name string } }
		if up[0].request("GET", api+"/v1/repair", "", 2*time.Second).decode(&parsed) && len(parsed.Behind) == 0 {
			return nil
		}
	}
	return fmt.Errorf("repair not complete after %v", within)
}
