package main

import (
	"errors"
	"fmt"
	"math/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"
)

// A fault injects a failure immediately and returns the function that heals it.
type fault func(*Nemesis) (heal func())

var faults = map[string]fault{
	"kill":  killSome,
	"all":   killAll,
	"loop":  crashLoop,
	"stop":  pauseAgents,
	"part":  partitionNetwork,
	"loss":  dropPackets,
	"clock": skewClock,
	"full":  fillDisks,
	"roll":  rollingRestart,
	"ring":  changeRing,
	"empty": wipeDisk,
	// Never overlaps with another fault.
	"earlier": restoreStaleDisk,
	"release": switchBuild,
	"twin":    startTwin,
	// Only with several datacenters. An outage never overlaps with another fault.
	"outage":  loseDatacenter,
	"link":    cutDatacenterLink,
	"partial": partitionPartially,
	// Runs only if named in --faults; the seed never selects it.
	"alter": alterReplication,
}

// Nemesis injects faults. It chooses them from the seed, so a seed gives the same faults in the
// same order. Their timing and the agents' reactions depend on real time and differ between runs.
type Nemesis struct {
	c       *Cluster
	rng     *rand.Rand
	blocked map[int]map[int]int // by receiver and sender: how many active faults block that link
	loss    map[int]int
	// A semaphore that allows one ring or disk change at a time. Changes finish in the background.
	changing chan struct{}
}

func newNemesis(c *Cluster) *Nemesis {
	return &Nemesis{c: c, rng: rand.New(rand.NewSource(c.options.seed)), blocked: map[int]map[int]int{},
		loss: map[int]int{}, changing: make(chan struct{}, 1)}
}

func (n *Nemesis) run(until time.Time) {
	kinds := n.c.options.faults
	if len(kinds) == 0 {
		time.Sleep(time.Until(until))
		return
	}
	for time.Now().Before(until) {
		time.Sleep(n.randomDuration(1000, 5000))
		count := 1
		if n.rng.Intn(5) < 2 && len(kinds) > 1 {
			count = 2
		}
		var heals []func()
		chosen := n.rng.Perm(len(kinds))[:count]
		if i := slices.IndexFunc(chosen, func(index int) bool { return n.isExclusive(kinds[index]) }); i >= 0 {
			chosen, count = chosen[i:i+1], 1
		}
		for _, index := range chosen {
			heals = append(heals, faults[kinds[index]](n))
			if count == 2 {
				time.Sleep(n.randomDuration(0, 1500))
			}
		}
		lasts := n.randomDuration(1000, 20_000)
		if n.rng.Intn(2) == 0 {
			lasts = n.randomDuration(300, 6000)
		}
		if left := time.Until(until); lasts > left {
			lasts = max(left, 0)
		}
		time.Sleep(lasts)
		n.rng.Shuffle(len(heals), func(i, j int) { heals[i], heals[j] = heals[j], heals[i] })
		for _, heal := range heals {
			heal()
		}
	}
}

// isExclusive reports whether a fault must not overlap with another. An ephemeral agent loses its
// acceptor state when it exits. Together with a lost disk, that could destroy a majority, which is
// outside the documented guarantees.
func (n *Nemesis) isExclusive(kind string) bool {
	return kind == "earlier" || kind == "outage" || kind == "empty" && n.c.options.ephemeral > 0
}

func (n *Nemesis) randomDuration(least, most int) time.Duration {
	return time.Duration(least+n.rng.Intn(most-least+1)) * time.Millisecond
}

// pickVictims chooses random running nodes: usually a minority, but sometimes any number.
func (n *Nemesis) pickVictims() []*Node {
	up := n.c.up()
	slices.SortFunc(up, func(a, b *Node) int { return a.i - b.i })
	n.rng.Shuffle(len(up), func(i, j int) { up[i], up[j] = up[j], up[i] })
	count := 1 + n.rng.Intn(max(1, (len(up)-1)/2))
	if n.rng.Intn(6) == 0 {
		count = 1 + n.rng.Intn(len(up)+1)
	}
	return up[:min(count, len(up))]
}

func joinNames(nodes []*Node) string {
	var all []string
	for _, node := range nodes {
		all = append(all, node.name)
	}
	return strings.Join(all, " ")
}

// ---- Processes ----

func killSome(n *Nemesis) func() { return n.kill("kill", n.pickVictims()) }

// killAll stops every agent at once, as a power failure or a non-rolling upgrade would.
func killAll(n *Nemesis) func() { return n.kill("all", n.c.up()) }

func (n *Nemesis) kill(kind string, victims []*Node) func() {
	if len(victims) == 0 {
		return func() {}
	}
	soon := n.rng.Intn(3) == 0
	signal := []syscall.Signal{syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM}[n.rng.Intn(3)]
	n.c.logEvent(kind, "signal %s: %v, immediate restart: %v", joinNames(victims), signal, soon)
	var ends sync.WaitGroup
	for _, node := range victims {
		ends.Go(func() { n.c.terminate(node, signal, 15*time.Second) })
	}
	ends.Wait()
	again := func() {
		for _, node := range victims {
			_ = n.c.start(node)
		}
	}
	if soon {
		again()
		return func() {}
	}
	return func() {
		n.c.logEvent("", "start %s", joinNames(victims))
		again()
	}
}

// crashLoop kills and restarts agents repeatedly, so that one address has several generations
// within the failure detection time.
func crashLoop(n *Nemesis) func() {
	victims := n.pickVictims()
	times := 2 + n.rng.Intn(3)
	n.c.logEvent("loop", "%s crash %d times", joinNames(victims), times)
	for range times {
		for _, node := range victims {
			n.c.kill(node)
			_ = n.c.start(node)
		}
		time.Sleep(n.randomDuration(100, 4000))
	}
	return func() {}
}

func pauseAgents(n *Nemesis) func() {
	victims := n.pickVictims()
	n.c.logEvent("stop", "SIGSTOP %s", joinNames(victims))
	for _, node := range victims {
		node.signal(syscall.SIGSTOP)
	}
	return func() {
		n.c.logEvent("", "SIGCONT %s", joinNames(victims))
		for _, node := range victims {
			node.signal(syscall.SIGCONT)
		}
	}
}

func rollingRestart(n *Nemesis) func() {
	up := n.c.up()
	n.c.logEvent("roll", "rolling restart of %s", joinNames(up))
	for _, node := range up {
		stoppedAt := time.Now()
		n.c.terminate(node, syscall.SIGTERM, 15*time.Second)
		took := time.Since(stoppedAt)
		_ = n.c.start(node)
		err := n.c.awaitReady([]*Node{node}, 15*time.Second)
		n.c.logEvent("", "%s exited after %.1f s and was ready after %.1f s, error: %v", node.name, took.Seconds(), time.Since(stoppedAt).Seconds(), err)
	}
	n.c.logEvent("", "rolling restart finished")
	return func() {}
}

// ---- The network ----

// adjustBlocks adds `by` to the block count of each (receiver, sender) pair and updates the
// filters.
func (n *Nemesis) adjustBlocks(pairs [][2]int, by int) {
	hosts := map[int]bool{}
	for _, pair := range pairs {
		to, from := pair[0], pair[1]
		if n.blocked[to] == nil {
			n.blocked[to] = map[int]int{}
		}
		n.blocked[to][from] += by
		if n.blocked[to][from] <= 0 {
			delete(n.blocked[to], from)
		}
		hosts[to] = true
	}
	for host := range hosts {
		n.applyFilter(host)
	}
}

func (n *Nemesis) applyFilter(host int) {
	blocked := map[int]bool{}
	for from := range n.blocked[host] {
		blocked[from] = true
	}
	must(n.c.filter(host, blocked, n.loss[host]))
}

func partitionNetwork(n *Nemesis) func() {
	var hosts []int
	for _, node := range n.c.nodes {
		if !node.gone {
			hosts = append(hosts, node.i)
		}
	}
	n.rng.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	half := len(hosts) / 2
	var pairs [][2]int
	both := func(a, b int) { pairs = append(pairs, [2]int{a, b}, [2]int{b, a}) }
	what := ""
	switch n.rng.Intn(5) {
	case 0, 1:
		if n.rng.Intn(2) == 0 {
			half = 1
		}
		what = fmt.Sprintf("partition: %v from %v", hosts[:half], hosts[half:])
		for _, a := range hosts[:half] {
			for _, b := range hosts[half:] {
				both(a, b)
			}
		}
	case 2:
		what = fmt.Sprintf("one-way: %d receives no packets", hosts[0])
		for _, b := range hosts[1:] {
			pairs = append(pairs, [2]int{hosts[0], b})
		}
	case 3:
		what = fmt.Sprintf("one-way: all packets from %d are dropped", hosts[0])
		for _, b := range hosts[1:] {
			pairs = append(pairs, [2]int{b, hosts[0]})
		}
	default:
		if len(hosts) < 5 {
			what = fmt.Sprintf("bridge: only %d reaches all of %v", hosts[0], hosts[1:])
			middle := 1 + (len(hosts)-1)/2
			for _, a := range hosts[1:middle] {
				for _, b := range hosts[middle:] {
					both(a, b)
				}
			}
			break
		}
		what = fmt.Sprintf("ring: each of %v reaches its two neighbours", hosts)
		for i, a := range hosts {
			for j := i + 2; j < len(hosts); j++ {
				if i != 0 || j != len(hosts)-1 {
					both(a, hosts[j])
				}
			}
		}
	}
	return n.blockLinks("part", what, pairs)
}

// blockLinks starts a fault that blocks the (receiver, sender) pairs, and returns its heal function.
func (n *Nemesis) blockLinks(kind, what string, pairs [][2]int) func() {
	n.c.logEvent(kind, "%s", what)
	n.adjustBlocks(pairs, 1)
	return func() {
		n.c.logEvent("", "healed: %s", what)
		n.adjustBlocks(pairs, -1)
	}
}

func dropPackets(n *Nemesis) func() {
	percent := 10 + n.rng.Intn(31)
	hosts := n.c.nodes
	if n.rng.Intn(3) == 0 {
		hosts = hosts[:1+n.rng.Intn(len(hosts))]
	}
	n.c.logEvent("loss", "%d %% of all packets to %s are lost", percent, joinNames(hosts))
	set := func(to int) {
		for _, node := range hosts {
			n.loss[node.i] = to
			n.applyFilter(node.i)
		}
	}
	set(percent)
	return func() {
		n.c.logEvent("", "packet loss ends")
		set(0)
	}
}

// ---- The host ----

func skewClock(n *Nemesis) func() {
	node := n.c.nodes[n.rng.Intn(n.c.options.nodes)]
	by := time.Duration(1+n.rng.Intn(40)) * time.Second
	if n.rng.Intn(2) == 0 {
		by = time.Duration(1+n.rng.Intn(20)) * time.Minute
	}
	if n.rng.Intn(2) == 0 {
		by = -by
	}
	n.c.logEvent("clock", "the clock of %s is offset by %v", node.name, by)
	node.setClockOffset(by)
	return func() {
		n.c.logEvent("", "the clock of %s is restored", node.name)
		node.setClockOffset(n.c.baseClockOffset(node))
	}
}

func fillDisks(n *Nemesis) func() {
	victims := n.pickVictims()
	n.c.logEvent("full", "the disk of %s is full", joinNames(victims))
	for _, node := range victims {
		fill(node)
	}
	return func() {
		n.c.logEvent("", "the disk of %s has free space again", joinNames(victims))
		for _, node := range victims {
			_ = os.Remove(filepath.Join(node.dir, "fill"))
		}
	}
}

func fill(node *Node) {
	file, err := os.Create(filepath.Join(node.dir, "fill"))
	must(err)
	defer file.Close()
	for _, size := range []int{1 << 20, 4096} {
		block := make([]byte, size)
		for {
			if _, err := file.Write(block); err != nil {
				break
			}
		}
	}
}

// ---- The ring ----

// tryBeginChange acquires the semaphore for ring and disk changes. They run one at a time, because
// two lost disks could hold more replicas of a row than the cluster can afford to lose.
func (n *Nemesis) tryBeginChange() bool {
	select {
	case n.changing <- struct{}{}:
		return true
	default:
		return false
	}
}

// awaitReplacement waits until a node has replaced another. On failure it keeps the semaphore, so
// that no further disk is destroyed.
func (n *Nemesis) awaitReplacement(node *Node, what string) {
	err := n.c.awaitReady([]*Node{node}, 60*time.Second)
	if err == nil {
		err = node.awaitMembership(60 * time.Second)
	}
	if err == nil {
		err = n.c.awaitSettled(60 * time.Second)
	}
	n.c.logEvent("", "%s: %v", what, err)
	if err == nil {
		<-n.changing
	}
}

// changeRing starts a join, decommission or replacement, unless another change is in progress. The
// change may outlast the fault.
func changeRing(n *Nemesis) func() {
	if !n.tryBeginChange() {
		return func() {}
	}
	kind := n.rng.Intn(3)
	var spare *Node
	for _, node := range n.c.nodes[n.c.options.nodes:] {
		if node.cmd == nil && !node.gone {
			spare = node
			break
		}
	}
	up := n.c.up()
	choice := n.rng.Intn(1 << 20)
	n.c.refreshJoinToken()
	release := func() { <-n.changing }
	switch {
	case spare != nil && (kind == 0 || len(up) <= n.c.options.nodes && kind == 1):
		n.c.logEvent("ring", "%s joins", spare.name)
		must(n.c.start(spare))
		go func() {
			defer release()
			err := n.c.awaitReady([]*Node{spare}, 60*time.Second)
			n.c.logEvent("", "%s has joined: %v", spare.name, err)
		}()
	case len(up) > n.c.options.nodes:
		// Leave each datacenter at least as many nodes as it began with.
		surplus := slices.DeleteFunc(slices.Clone(up), func(node *Node) bool {
			return len(inDatacenter(up, node.dc)) <= n.c.options.nodes/n.c.datacenters
		})
		leaver := surplus[choice%len(surplus)]
		coordinator := up[(choice+1)%len(up)]
		n.c.logEvent("ring", "decommission %s", leaver.name)
		go func() {
			defer release()
			body := fmt.Sprintf(`{"kind":"leave","node":"%s","force":false}`, leaver.name)
			reply := coordinator.request("POST", api+"/v1/changes", body, 5*time.Second)
			leaver.mu.Lock()
			leaver.isLeaving = reply.status == 202
			leaver.mu.Unlock()
			n.c.logEvent("", "decommission %s: %d %s", leaver.name, reply.status, strings.TrimSpace(string(reply.body)))
			for range 300 {
				if time.Sleep(200 * time.Millisecond); reply.status != 202 || leaver.gone {
					break
				}
			}
		}()
	case spare != nil && len(inDatacenter(up, spare.dc)) > 0:
		neighbours := inDatacenter(up, spare.dc)
		victim := neighbours[choice%len(neighbours)]
		n.c.logEvent("ring", "%s fails permanently, and %s replaces it", victim.name, spare.name)
		victim.mu.Lock()
		victim.gone = true
		victim.mu.Unlock()
		n.c.kill(victim)
		if !victim.ephemeral { // The cluster removes a dead ephemeral member by itself.
			spare.extra = []string{"--replace", victim.name}
		}
		must(n.c.start(spare))
		go n.awaitReplacement(spare, spare.name+" has replaced "+victim.name)
	default:
		release()
	}
	return func() {}
}

// ---- Disks ----

// pickAgent chooses a running agent that is ephemeral or persistent, as requested. It may return
// nil.
func (n *Nemesis) pickAgent(ephemeral bool) *Node {
	up := slices.DeleteFunc(n.c.up(), func(node *Node) bool { return node.ephemeral != ephemeral })
	slices.SortFunc(up, func(a, b *Node) int { return a.i - b.i })
	choice := n.rng.Intn(1 << 20)
	if len(up) == 0 {
		return nil
	}
	return up[choice%len(up)]
}

// wipeDisk restarts a host with an empty data directory, as a new node that replaces the old one
// (docs/nodes.md).
func wipeDisk(n *Nemesis) func() {
	victim := n.pickAgent(false)
	if victim == nil || !n.tryBeginChange() {
		return func() {}
	}
	alone := n.isExclusive("empty")
	renew := n.prepareSelfReplacement(victim)
	if renew == nil || alone && n.c.awaitSettled(20*time.Second) != nil {
		<-n.changing
		return func() {}
	}
	n.c.logEvent("empty", "%s loses its disk", victim.name)
	n.c.kill(victim)
	return func() {
		renew()
		// Bound the wait, because a failed replacement never releases the semaphore.
		for end := time.Now().Add(2 * time.Minute); alone && len(n.changing) > 0 && time.Now().Before(end); {
			time.Sleep(300 * time.Millisecond)
		}
	}
}

// prepareSelfReplacement returns a function that restarts the node with an empty disk and
// --replace. It returns nil if the agent does not report its host ID.
func (n *Nemesis) prepareSelfReplacement(node *Node) func() {
	var info struct{ HostID string }
	if !node.request("GET", api+"/v1/info", "", 3*time.Second).decode(&info) {
		return nil
	}
	return func() {
		must(os.RemoveAll(node.dataDir()))
		n.c.refreshJoinToken()
		node.extra = []string{"--replace", info.HostID}
		n.c.logEvent("", "%s starts with an empty disk", node.name)
		_ = n.c.start(node)
		go n.awaitReplacement(node, node.name+" has replaced itself")
	}
}

// restoreStaleDisk restarts a host from an older copy of its disk, and replaces the node once
// repair has caught it up. Until then the node serves requests but does not vote (docs/repair.md,
// "Stale disks").
func restoreStaleDisk(n *Nemesis) func() {
	victim := n.pickAgent(false)
	if victim == nil || !n.tryBeginChange() {
		return func() {}
	}
	err := errors.Join(n.c.awaitReady(n.c.up(), 20*time.Second), n.c.awaitSettled(20*time.Second))
	renew := n.prepareSelfReplacement(victim)
	if err != nil || renew == nil {
		<-n.changing
		return func() {}
	}
	copied := fmt.Sprintf("/run/earlier-%s", victim.name)
	must(os.RemoveAll(copied))
	victim.signal(syscall.SIGSTOP)
	err = runCommand("", "", "cp", "-r", victim.dataDir(), copied)
	victim.signal(syscall.SIGCONT)
	must(err)
	n.c.logEvent("earlier", "the disk of %s is copied", victim.name)
	return func() {
		n.c.logEvent("", "%s restarts with the stale disk", victim.name)
		n.c.kill(victim)
		must(os.RemoveAll(victim.dataDir()))
		must(runCommand("", "", "cp", "-r", copied, victim.dataDir()))
		_ = n.c.start(victim)
		err := errors.Join(n.c.awaitReady(n.c.up(), 60*time.Second), n.c.repairAll(60*time.Second))
		n.c.logEvent("", "%s has been repaired: %v", victim.name, err)
		if err == nil {
			n.c.kill(victim)
			renew()
		}
	}
}

// startTwin cuts a running ephemeral agent off the network, and starts a second instance with the
// same name and address.
func startTwin(n *Nemesis) func() {
	node := n.pickAgent(true)
	// The cut-off agent's vote is lost permanently. Skip the fault during a disk change: the two
	// together could destroy a majority, which is outside the documented guarantees.
	if node == nil || node.pausedSince() != 0 || len(n.changing) > 0 {
		return func() {}
	}
	n.c.logEvent("twin", "%s is cut off, and a new instance takes its address", node.name)
	node.mu.Lock()
	old := node.cmd
	node.cmd = nil
	node.mu.Unlock()
	n.c.replaceHost(node.i)
	n.applyFilter(node.i)
	node.http.CloseIdleConnections()
	_ = n.c.start(node)
	return func() {
		n.c.logEvent("", "the old instance of %s is killed", node.name)
		_ = old.Process.Kill()
	}
}

// switchBuild restarts some agents with the other build, to test upgrades and downgrades.
func switchBuild(n *Nemesis) func() {
	victims := n.pickVictims()
	n.c.logEvent("release", "restart %s with the other build", joinNames(victims))
	for _, node := range victims {
		n.c.terminate(node, syscall.SIGTERM, 15*time.Second)
		node.runsRelease.Store(!node.runsRelease.Load())
		_ = n.c.start(node)
		_ = n.c.awaitReady([]*Node{node}, 15*time.Second)
	}
	return func() {}
}

// alterReplication sets the keyspace's replication factor to a random value.
func alterReplication(n *Nemesis) func() {
	replicationFactor := 1 + n.rng.Intn(3)
	up := n.c.up()
	if len(up) == 0 {
		return func() {}
	}
	body := fmt.Sprintf(`{"kind":"alter","keyspace":"judge","replication":%s}`, n.c.replicationJSON(replicationFactor))
	reply := up[n.rng.Intn(len(up))].request("POST", api+"/v1/changes", body, 3*time.Second)
	n.c.logEvent("alter", "set the replication factor to %d: status %d", replicationFactor, reply.status)
	return func() {}
}

// healAll removes all remaining faults and waits until every agent is ready.
func (n *Nemesis) healAll() error {
	for _, node := range n.c.nodes {
		n.loss[node.i], n.blocked[node.i] = 0, nil
		n.applyFilter(node.i)
		node.setClockOffset(n.c.baseClockOffset(node))
		_ = os.Remove(filepath.Join(node.dir, "fill"))
		node.signal(syscall.SIGCONT)
	}
	n.c.logEvent("", "all faults healed")
	for _, node := range n.c.nodes {
		node.mu.Lock()
		isDown := node.cmd == nil && node.exited != nil && !node.gone
		node.mu.Unlock()
		if isDown {
			_ = n.c.start(node)
		}
	}
	if n.c.hasEphemeralMajority() && n.c.options.ephemeral < n.c.options.nodes && n.c.awaitReady(n.c.up(), 30*time.Second) != nil && n.c.hasLostRingQuorum() {
		n.c.exempt("a ring that lost its ephemeral majority is unavailable until the persistent agents are reset")
		n.c.logEvent("", "reset the persistent agents")
		for _, node := range n.c.up() {
			if !node.ephemeral {
				n.c.kill(node)
				must(os.RemoveAll(node.dataDir()))
				node.extra = nil
				_ = n.c.start(node)
			}
		}
	}
	return n.c.awaitReady(n.c.up(), 120*time.Second)
}
