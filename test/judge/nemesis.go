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

// A fault begins at once, and gives back how it ends.
type fault func(*Nemesis) (heal func())

var faults = map[string]fault{
	"kill":  killed,
	"all":   ended,
	"loop":  looped,
	"stop":  stopped,
	"part":  partitioned,
	"loss":  lossy,
	"clock": skewed,
	"full":  filled,
	"roll":  rolled,
	"ring":  changed,
	"empty": emptied,
	// Begins when nothing else is wrong, and ends before anything else is.
	"earlier": aged,
	"release": exchanged,
	"twin":    twinned,
	// Not among those that the seed draws.
	"alter": altered,
}

// Nemesis draws faults from its seed alone, so that a seed gives the same faults in the same order. When what
// begins, and what the agents make of it, is real time and differs from run to run.
type Nemesis struct {
	c    *Cluster
	rng  *rand.Rand
	deaf map[int]map[int]int // by host: the hosts that it does not hear, and how many faults say so
	loss map[int]int
	// Ring changes go on in the background: one at a time.
	changing chan struct{}
}

func newNemesis(c *Cluster) *Nemesis {
	return &Nemesis{c: c, rng: rand.New(rand.NewSource(c.options.seed)), deaf: map[int]map[int]int{},
		loss: map[int]int{}, changing: make(chan struct{}, 1)}
}

func (n *Nemesis) run(until time.Time) {
	kinds := n.c.options.faults
	if len(kinds) == 0 {
		time.Sleep(time.Until(until))
		return
	}
	for time.Now().Before(until) {
		time.Sleep(n.span(1000, 5000))
		count := 1
		if n.rng.Intn(5) < 2 && len(kinds) > 1 {
			count = 2
		}
		var heals []func()
		chosen := n.rng.Perm(len(kinds))[:count]
		if i := slices.IndexFunc(chosen, func(place int) bool { return n.isAlone(kinds[place]) }); i >= 0 {
			chosen, count = chosen[i:i+1], 1
		}
		for _, place := range chosen {
			heals = append(heals, faults[kinds[place]](n))
			if count == 2 {
				time.Sleep(n.span(0, 1500))
			}
		}
		lasts := n.span(1000, 20_000)
		if n.rng.Intn(2) == 0 {
			lasts = n.span(300, 6000)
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

// isAlone says which faults come with no other. An agent that keeps nothing loses its vote for good when it ends: beside
// a lost disk that may be the majority, which no page promises to survive.
func (n *Nemesis) isAlone(kind string) bool {
	return kind == "earlier" || kind == "empty" && n.c.options.bare > 0
}

func (n *Nemesis) span(least, most int) time.Duration {
	return time.Duration(least+n.rng.Intn(most-least+1)) * time.Millisecond
}

// victims are as a rule so few that a majority is left.
func (n *Nemesis) victims() []*Node {
	up := n.c.up()
	slices.SortFunc(up, func(a, b *Node) int { return a.i - b.i })
	n.rng.Shuffle(len(up), func(i, j int) { up[i], up[j] = up[j], up[i] })
	count := 1 + n.rng.Intn(max(1, (len(up)-1)/2))
	if n.rng.Intn(6) == 0 {
		count = 1 + n.rng.Intn(len(up)+1)
	}
	return up[:min(count, len(up))]
}

func names(nodes []*Node) string {
	var all []string
	for _, node := range nodes {
		all = append(all, node.name)
	}
	return strings.Join(all, " ")
}

// ---- Processes ----

func killed(n *Nemesis) func() { return n.kill("kill", n.victims()) }

// ended leaves nobody who could tell what was, as a power failure does, or a new release that is not rolled out.
func ended(n *Nemesis) func() { return n.kill("all", n.c.up()) }

func (n *Nemesis) kill(kind string, victims []*Node) func() {
	if len(victims) == 0 {
		return func() {}
	}
	soon := n.rng.Intn(3) == 0
	signal := []syscall.Signal{syscall.SIGKILL, syscall.SIGKILL, syscall.SIGTERM}[n.rng.Intn(3)]
	n.c.say(kind, "%s at once: %v, started again at once: %v", names(victims), signal, soon)
	var ends sync.WaitGroup
	for _, node := range victims {
		ends.Go(func() { n.c.end(node, signal, 15*time.Second) })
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
		n.c.say("", "start %s", names(victims))
		again()
	}
}

// looped has agents crash again and again: several generations at one address, within the time in which one is missed.
func looped(n *Nemesis) func() {
	victims := n.victims()
	times := 2 + n.rng.Intn(3)
	n.c.say("loop", "%s crash %d times", names(victims), times)
	for range times {
		for _, node := range victims {
			n.c.kill(node)
			_ = n.c.start(node)
		}
		time.Sleep(n.span(100, 4000))
	}
	return func() {}
}

func stopped(n *Nemesis) func() {
	victims := n.victims()
	n.c.say("stop", "SIGSTOP %s", names(victims))
	for _, node := range victims {
		node.signal(syscall.SIGSTOP)
	}
	return func() {
		n.c.say("", "SIGCONT %s", names(victims))
		for _, node := range victims {
			node.signal(syscall.SIGCONT)
		}
	}
}

func rolled(n *Nemesis) func() {
	up := n.c.up()
	n.c.say("roll", "rolling restart of %s", names(up))
	for _, node := range up {
		told := time.Now()
		n.c.end(node, syscall.SIGTERM, 15*time.Second)
		took := time.Since(told)
		_ = n.c.start(node)
		err := n.c.ready([]*Node{node}, 15*time.Second)
		n.c.say("", "%s ended after %.1f s, and was ready after %.1f s: %v", node.name, took.Seconds(), time.Since(told).Seconds(), err)
	}
	n.c.say("", "rolling restart is over")
	return func() {}
}

// ---- The network ----

func (n *Nemesis) cut(pairs [][2]int, by int) {
	hosts := map[int]bool{}
	for _, pair := range pairs {
		to, from := pair[0], pair[1]
		if n.deaf[to] == nil {
			n.deaf[to] = map[int]int{}
		}
		n.deaf[to][from] += by
		if n.deaf[to][from] <= 0 {
			delete(n.deaf[to], from)
		}
		hosts[to] = true
	}
	for host := range hosts {
		n.apply(host)
	}
}

func (n *Nemesis) apply(host int) {
	deaf := map[int]bool{}
	for from := range n.deaf[host] {
		deaf[from] = true
	}
	must(n.c.filter(host, deaf, n.loss[host]))
}

func partitioned(n *Nemesis) func() {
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
		what = fmt.Sprintf("one-way: %d hears nobody", hosts[0])
		for _, b := range hosts[1:] {
			pairs = append(pairs, [2]int{hosts[0], b})
		}
	case 3:
		what = fmt.Sprintf("one-way: nobody hears %d", hosts[0])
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
	n.c.say("part", "%s", what)
	n.cut(pairs, 1)
	return func() {
		n.c.say("", "healed: %s", what)
		n.cut(pairs, -1)
	}
}

func lossy(n *Nemesis) func() {
	share := 10 + n.rng.Intn(31)
	hosts := n.c.nodes
	if n.rng.Intn(3) == 0 {
		hosts = hosts[:1+n.rng.Intn(len(hosts))]
	}
	n.c.say("loss", "%d %% of all packets to %s are lost", share, names(hosts))
	set := func(to int) {
		for _, node := range hosts {
			n.loss[node.i] = to
			n.apply(node.i)
		}
	}
	set(share)
	return func() {
		n.c.say("", "no packets are lost")
		set(0)
	}
}

// ---- The host ----

func skewed(n *Nemesis) func() {
	node := n.c.nodes[n.rng.Intn(n.c.options.nodes)]
	by := time.Duration(1+n.rng.Intn(40)) * time.Second
	if n.rng.Intn(2) == 0 {
		by = time.Duration(1+n.rng.Intn(20)) * time.Minute
	}
	if n.rng.Intn(2) == 0 {
		by = -by
	}
	n.c.say("clock", "the clock of %s is wrong by %v", node.name, by)
	node.skew(by)
	return func() {
		n.c.say("", "the clock of %s is right", node.name)
		node.skew(n.c.usual(node))
	}
}

func filled(n *Nemesis) func() {
	victims := n.victims()
	n.c.say("full", "the disk of %s is full", names(victims))
	for _, node := range victims {
		fill(node)
	}
	return func() {
		n.c.say("", "the disk of %s has room", names(victims))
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

// claim is for what changes the ring or a disk: one such thing at a time, for two lost disks may be more than the copies.
func (n *Nemesis) claim() bool {
	select {
	case n.changing <- struct{}{}:
		return true
	default:
		return false
	}
}

// replaced waits until a node has taken the place of another. If it does not, no further disk is lost.
func (n *Nemesis) replaced(node *Node, what string) {
	err := n.c.ready([]*Node{node}, 60*time.Second)
	if err == nil {
		err = node.member(60 * time.Second)
	}
	if err == nil {
		err = n.c.settled(60 * time.Second)
	}
	n.c.say("", "%s: %v", what, err)
	if err == nil {
		<-n.changing
	}
}

// changed begins a change of the ring, which may take longer than the fault; what is under way is not disturbed by another.
func changed(n *Nemesis) func() {
	if !n.claim() {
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
	n.c.renewCode()
	release := func() { <-n.changing }
	switch {
	case spare != nil && (kind == 0 || len(up) <= n.c.options.nodes && kind == 1):
		n.c.say("ring", "%s joins", spare.name)
		must(n.c.start(spare))
		go func() {
			defer release()
			err := n.c.ready([]*Node{spare}, 60*time.Second)
			n.c.say("", "%s has joined: %v", spare.name, err)
		}()
	case len(up) > n.c.options.nodes:
		leaver := up[choice%len(up)]
		asked := up[(choice+1)%len(up)]
		n.c.say("ring", "decommission %s", leaver.name)
		go func() {
			defer release()
			body := fmt.Sprintf(`{"kind":"leave","node":"%s","force":false}`, leaver.name)
			answer := asked.ask("POST", api+"/v1/changes", body, 5*time.Second)
			leaver.mu.Lock()
			leaver.leaves = answer.status == 202
			leaver.mu.Unlock()
			n.c.say("", "decommission %s: %d %s", leaver.name, answer.status, strings.TrimSpace(string(answer.body)))
			for range 300 {
				if time.Sleep(200 * time.Millisecond); answer.status != 202 || leaver.gone {
					break
				}
			}
		}()
	case spare != nil:
		victim := up[choice%len(up)]
		n.c.say("ring", "%s dies for good, and %s replaces it", victim.name, spare.name)
		victim.mu.Lock()
		victim.gone = true
		victim.mu.Unlock()
		n.c.kill(victim)
		if !victim.bare { // Others remove a member that kept nothing.
			spare.extra = []string{"--replace", victim.name}
		}
		must(n.c.start(spare))
		go n.replaced(spare, spare.name+" has replaced "+victim.name)
	default:
		release()
	}
	return func() {}
}

// ---- Disks ----

// oneOf picks an agent that runs, of those that keep nothing or of the others.
func (n *Nemesis) oneOf(bare bool) *Node {
	up := slices.DeleteFunc(n.c.up(), func(node *Node) bool { return node.bare != bare })
	slices.SortFunc(up, func(a, b *Node) int { return a.i - b.i })
	choice := n.rng.Intn(1 << 20)
	if len(up) == 0 {
		return nil
	}
	return up[choice%len(up)]
}

// emptied has a host come back with an empty folder, as a new node in the place of the old one (docs/nodes.md).
func emptied(n *Nemesis) func() {
	victim := n.oneOf(false)
	if victim == nil || !n.claim() {
		return func() {}
	}
	alone := n.isAlone("empty")
	renew := n.renewal(victim)
	if renew == nil || alone && n.c.settled(20*time.Second) != nil {
		<-n.changing
		return func() {}
	}
	n.c.say("empty", "%s loses its disk", victim.name)
	n.c.kill(victim)
	return func() {
		renew()
		// A replacement that fails never gives up its claim.
		for end := time.Now().Add(2 * time.Minute); alone && len(n.changing) > 0 && time.Now().Before(end); {
			time.Sleep(300 * time.Millisecond)
		}
	}
}

// renewal is what starts a host with an empty disk; nil if it does not say who it is.
func (n *Nemesis) renewal(node *Node) func() {
	var told struct{ HostID string }
	if !node.ask("GET", api+"/v1/info", "", 3*time.Second).read(&told) {
		return nil
	}
	return func() {
		must(os.RemoveAll(node.data()))
		n.c.renewCode()
		node.extra = []string{"--replace", told.HostID}
		// Beside its like, an agent of the release that takes a place at the same address never votes on locks: it takes
		// itself for an old copy of the disk before it.
		node.old.Store(false)
		n.c.say("", "%s starts with an empty disk", node.name)
		_ = n.c.start(node)
		go n.replaced(node, node.name+" has replaced itself")
	}
}

// aged has a host come back with an earlier copy of its disk, and replaces it once it has what it lacked: until then it
// serves, and it never votes again (docs/data.md, "Stale disks").
func aged(n *Nemesis) func() {
	victim := n.oneOf(false)
	if victim == nil || !n.claim() {
		return func() {}
	}
	err := errors.Join(n.c.ready(n.c.up(), 20*time.Second), n.c.settled(20*time.Second))
	renew := n.renewal(victim)
	if err != nil || renew == nil {
		<-n.changing
		return func() {}
	}
	copied := fmt.Sprintf("/run/earlier-%s", victim.name)
	must(os.RemoveAll(copied))
	victim.signal(syscall.SIGSTOP)
	err = command("", "", "cp", "-r", victim.data(), copied)
	victim.signal(syscall.SIGCONT)
	must(err)
	n.c.say("earlier", "the disk of %s is copied", victim.name)
	return func() {
		n.c.say("", "%s starts with that copy", victim.name)
		n.c.kill(victim)
		must(os.RemoveAll(victim.data()))
		must(command("", "", "cp", "-r", copied, victim.data()))
		_ = n.c.start(victim)
		err := errors.Join(n.c.ready(n.c.up(), 60*time.Second), n.c.compared(60*time.Second))
		n.c.say("", "%s has what it lacked: %v", victim.name, err)
		if err == nil {
			n.c.kill(victim)
			renew()
		}
	}
}

// twinned starts another copy with the name and address of one that is cut off, and does not know it.
func twinned(n *Nemesis) func() {
	node := n.oneOf(true)
	// It loses a vote for good: beside a lost disk that may be the majority, which no page promises to survive.
	if node == nil || node.pausedSince() != 0 || len(n.changing) > 0 {
		return func() {}
	}
	n.c.say("twin", "%s is cut off, and another copy has its address", node.name)
	node.mu.Lock()
	old := node.cmd
	node.cmd = nil
	node.mu.Unlock()
	n.c.replug(node.i)
	n.apply(node.i)
	node.http.CloseIdleConnections()
	_ = n.c.start(node)
	return func() {
		n.c.say("", "the earlier %s is killed", node.name)
		_ = old.Process.Kill()
	}
}

// exchanged ends some agents, and starts them with the other build: an upgrade, and the way back.
func exchanged(n *Nemesis) func() {
	victims := n.victims()
	n.c.say("release", "%s end, and start with the other build", names(victims))
	for _, node := range victims {
		n.c.end(node, syscall.SIGTERM, 15*time.Second)
		node.old.Store(!node.old.Load())
		_ = n.c.start(node)
		_ = n.c.ready([]*Node{node}, 15*time.Second)
	}
	return func() {}
}

// altered gives the rows another number of copies.
func altered(n *Nemesis) func() {
	copies := 1 + n.rng.Intn(3)
	up := n.c.up()
	if len(up) == 0 {
		return func() {}
	}
	body := fmt.Sprintf(`{"kind":"alter","keyspace":"judge","replication":{"dc1":%d}}`, copies)
	answer := up[n.rng.Intn(len(up))].ask("POST", api+"/v1/changes", body, 3*time.Second)
	n.c.say("alter", "the rows are to have %d copies: %d", copies, answer.status)
	return func() {}
}

// calm ends all that may still be wrong.
func (n *Nemesis) calm() error {
	for _, node := range n.c.nodes {
		n.loss[node.i], n.deaf[node.i] = 0, nil
		n.apply(node.i)
		node.skew(n.c.usual(node))
		_ = os.Remove(filepath.Join(node.dir, "fill"))
		node.signal(syscall.SIGCONT)
	}
	n.c.say("", "calm")
	for _, node := range n.c.nodes {
		node.mu.Lock()
		isDown := node.cmd == nil && node.exited != nil && !node.gone
		node.mu.Unlock()
		if isDown {
			_ = n.c.start(node)
		}
	}
	if n.c.frail() && n.c.options.bare < n.c.options.nodes && n.c.ready(n.c.up(), 30*time.Second) != nil && n.c.frozen() {
		n.c.excuse("a ring whose members without a disk were killed waits until those with a disk start anew")
		n.c.say("", "the agents with a disk start anew")
		for _, node := range n.c.up() {
			if !node.bare {
				n.c.kill(node)
				must(os.RemoveAll(node.data()))
				node.extra = nil
				_ = n.c.start(node)
			}
		}
	}
	return n.c.ready(n.c.up(), 120*time.Second)
}
