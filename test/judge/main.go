// A judge of the promises in docs/: agents as real processes on hosts of their own, faults, and checkers that know
// nothing but the documentation. README.md says what is checked and how to run it.
package main

import (
	"bufio"
	"encoding/json"
	"flag"
	"fmt"
	"math"
	"math/rand"
	"os"
	"os/signal"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

type Options struct {
	seed     int64
	kind     string
	rate     float64
	seconds  int
	nodes    int
	spares   int
	ttl      int
	bare     int // of the nodes: those that keep nothing
	join     bool
	keep     bool
	skew     time.Duration
	murmur   string
	released string
	mixed    bool // every other agent runs the released build for the whole run
	share    string
	faults   []string
}

// Workload is what clients do during a run, and what must hold of it.
type Workload interface {
	// prepare makes what the clients need, before any fault.
	prepare() error
	// client runs until the end of the faults.
	client(id int, rng *rand.Rand, done <-chan struct{})
	clients() int
	// finish runs in the calm after the faults.
	finish()
	// check judges the history.
	check() []Violation
	// counts says how many operations of which kind succeeded, and so on.
	counts() map[string]int
}

// Violation is a promise that was broken.
type Violation struct {
	Promise string `json:"promise"`
	What    string `json:"what"`
	At      int64  `json:"at"`
}

const open = math.MaxInt64

// Progress knows when operations succeeded: the longest time without any is the price of a fault.
type Progress struct {
	mu sync.Mutex
	ok []int64
}

func (p *Progress) succeeded() {
	p.mu.Lock()
	p.ok = append(p.ok, now())
	p.mu.Unlock()
}

type Gap struct {
	Fault   string  `json:"fault"`
	Kinds   string  `json:"kinds"`
	Seconds float64 `json:"seconds"`
}

// gaps gives for each fault the longest time without a success, from its beginning to the beginning of the next one.
func (p *Progress) gaps(events []Event, end int64) []Gap {
	slices.Sort(p.ok)
	var starts []Event
	for _, event := range events {
		if event.Kind != "" {
			starts = append(starts, event)
		}
	}
	var found []Gap
	for i, event := range starts {
		until := end
		if i+1 < len(starts) {
			until = starts[i+1].At
		}
		last, longest := event.At, int64(0)
		for _, at := range p.ok {
			if at < event.At {
				continue
			}
			longest = max(longest, min(at, until)-last)
			if last = at; at > until {
				break
			}
		}
		if last < until {
			longest = max(longest, until-last)
		}
		found = append(found, Gap{event.What, event.Kind, float64(longest) / 1e6})
	}
	return found
}

// lateness notes when this process itself did not run for a while: what its clients say of times is no better than that.
type lateness struct {
	mu    sync.Mutex
	spans [][2]int64
	most  atomic.Int64
}

func (l *lateness) watch() {
	for last := now(); ; {
		time.Sleep(5 * time.Millisecond)
		at := now()
		if late := at - last - 5000; late > 20_000 {
			l.mu.Lock()
			l.spans = append(l.spans, [2]int64{last, at})
			l.mu.Unlock()
			if late > l.most.Load() {
				l.most.Store(late)
			}
		}
		last = at
	}
}

// near is for how long this process stood still around a time.
func (l *lateness) near(at int64) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	sum := int64(0)
	for _, span := range l.spans {
		if span[1] > at-1_500_000 && span[0] < at+500_000 {
			sum += span[1] - span[0]
		}
	}
	return sum
}

var late lateness

func main() {
	switch {
	case len(os.Args) > 1 && os.Args[1] == "beat":
		beat(os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "figures":
		figures(os.Args[2:])
	case os.Getenv(isApart) == "":
		os.Exit(apart())
	default:
		os.Exit(run(drawn()))
	}
}

var all = []string{"kill", "all", "loop", "stop", "part", "loss", "clock", "full", "roll", "ring", "empty", "earlier", "release", "twin"}

// fits says whether a fault can happen to agents of which some keep nothing (docs/containers.md).
func (o Options) fits(fault string) bool {
	switch fault {
	case "twin":
		return o.bare > 0
	case "release":
		return o.released != "" && !o.mixed
	case "empty", "earlier", "full":
		return o.bare < o.nodes
	case "clock": // Tokens grow from one ring to the next "as long as no host's clock is set back".
		return 2*o.bare < o.nodes
	}
	return true
}

// drawn is the cluster that flags and seed ask for.
func drawn() *Cluster {
	var o Options
	flag.Int64Var(&o.seed, "seed", 0, "draws the faults; 0 takes a new one")
	flag.StringVar(&o.kind, "kind", "rows", "texts, locks, rows or shares")
	flag.Float64Var(&o.rate, "rate", 10, "requests a second that all clients together begin")
	flag.IntVar(&o.seconds, "seconds", 60, "how long there are faults")
	flag.IntVar(&o.nodes, "nodes", 0, "number of agents that bootstrap the ring; 0 lets the seed choose 3 or 5")
	flag.IntVar(&o.ttl, "ttl", 0, "--lock-ttl in milliseconds; 0: the seed says")
	flag.BoolVar(&o.keep, "keep", false, "keep the data directories, and what was logged although nothing was found")
	flag.DurationVar(&o.skew, "skew", 0, "how far the wall clock of the first host is wrong all the time, such as 2s")
	flag.StringVar(&o.murmur, "murmur", "dist/murmur.js", "the command that is judged")
	flag.StringVar(&o.released, "released", "", "the command of a released build, for the fault release")
	flag.BoolVar(&o.mixed, "mixed", false, "run every other agent with the released build")
	given := flag.String("faults", "", strings.Join(all, ",")+",alter or none; by default the seed says")
	flag.IntVar(&o.bare, "ephemeral", -1, "how many of these agents keep nothing; by default the seed says")
	mode := flag.String("join", "", "yes: the ring begins with --new and --join, and is encrypted; no; by default the seed says")
	net := flag.Int("net", 0, "third number of the addresses 10.77.N.1 and so on")
	out := flag.String("out", "runs", "folder for logs and histories")
	shim := flag.String("clock", "clock.so", "what clock.c becomes")
	flag.StringVar(&o.share, "share", "share.mjs", "the program that takes part in a shared group")
	flag.Parse()
	if o.seed == 0 {
		o.seed = time.Now().UnixNano() % 1_000_000
	}
	// Of another source than the faults: what is given by a flag changes nothing else.
	rng := rand.New(rand.NewSource(o.seed ^ 0x5eed))
	nodes, ttl, join := []int{3, 5}[rng.Intn(2)], []int{2000, 2000, 3000, 10_000}[rng.Intn(4)], rng.Intn(3) == 0
	if o.nodes == 0 {
		o.nodes = nodes
	}
	bare := []int{0, 1 + rng.Intn(o.nodes-1), o.nodes}[rng.Intn(3)]
	if o.kind != "locks" && o.kind != "shares" {
		o.bare = 0 // Rows need disks, and so do texts that are to outlive all agents.
	} else if o.bare < 0 {
		o.bare = bare
	}
	unfit := func(each string) bool { return !o.fits(each) }
	kinds := slices.DeleteFunc(slices.Clone(all), unfit)
	rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	o.faults = kinds[:2+rng.Intn(4)]
	if o.ttl == 0 {
		o.ttl = ttl
	}
	if *given == "none" {
		o.faults = nil
	} else if *given != "" {
		o.faults = slices.DeleteFunc(strings.Split(*given, ","), unfit)
	}
	slices.Sort(o.faults)
	for _, each := range o.faults {
		if faults[each] == nil {
			fmt.Fprintln(os.Stderr, "judge: no such fault:", each)
			os.Exit(2)
		}
	}
	if o.mixed && o.released == "" {
		fmt.Fprintln(os.Stderr, "judge: --mixed needs --released")
		os.Exit(2)
	}
	if workloads[o.kind] == nil {
		fmt.Fprintln(os.Stderr, "judge: no such kind:", o.kind)
		os.Exit(2)
	}
	// Only agents with a disk begin a ring by --new, and they stay the majority then.
	o.join = (*mode == "yes" || *mode == "" && join) && 2*o.bare < o.nodes
	if slices.Contains(o.faults, "ring") {
		o.spares = 3
	}
	name := fmt.Sprintf("%s-%d-%s", o.kind, o.seed, time.Now().Format("150405"))
	folder := whole(filepath.Join(*out, name))
	must(os.MkdirAll(folder, 0o755))
	o.murmur, o.share = whole(o.murmur), whole(o.share)
	if o.released != "" {
		o.released = whole(o.released)
	}
	c := &Cluster{Hosts: Hosts{fmt.Sprintf("10.77.%d.", *net)}, options: o, dir: folder, shim: whole(*shim)}
	c.rate = o.rate
	return c
}

// whole is a path that means the same in every folder.
func whole(path string) string {
	found, err := filepath.Abs(path)
	must(err)
	return found
}

var workloads = map[string]func(*Cluster, *Progress) Workload{
	"texts":  func(c *Cluster, p *Progress) Workload { return newTexts(c, p) },
	"locks":  func(c *Cluster, p *Progress) Workload { return newLocks(c, p) },
	"rows":   func(c *Cluster, p *Progress) Workload { return newRows(c, p) },
	"shares": func(c *Cluster, p *Progress) Workload { return newShares(c, p) },
}

func run(c *Cluster) int {
	o := c.options
	fmt.Printf("kind %s, seed %d, %.0f requests a second, %d agents of which %d keep nothing, lock ttl %d ms, encrypted: %v, faults: %s, %d s, in %s\n",
		o.kind, o.seed, o.rate, o.nodes, o.bare, o.ttl, o.join, strings.Join(o.faults, " "), o.seconds, filepath.Base(c.dir))
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	go func() {
		<-stop
		fmt.Println("stopped")
		_ = syscall.Kill(-1, syscall.SIGKILL) // all processes of this run but the first
		_ = os.RemoveAll(c.dir)
		os.Exit(130)
	}()
	furnish()
	c.open(o.nodes, o.nodes+o.spares)
	go late.watch()
	progress := &Progress{}
	load := workloads[o.kind](c, progress)
	must(load.prepare())
	c.say("", "ready")
	done := make(chan struct{})
	var clients sync.WaitGroup
	for id := range load.clients() {
		clients.Go(func() { load.client(id, rand.New(rand.NewSource(o.seed*1000+int64(id))), done) })
	}
	nemesis := newNemesis(c)
	nemesis.run(time.Now().Add(time.Duration(o.seconds) * time.Second))
	calm := nemesis.calm()
	c.say("", "calm reached: %v", calm)
	if calm != nil {
		c.doctor()
	}
	time.Sleep(2 * time.Second)
	end := now()
	close(done)
	clients.Wait()
	load.finish()
	violations := append(load.check(), c.broken...)
	if calm != nil {
		violations = append(violations, Violation{"two minutes after the last fault every agent is ready", calm.Error(), end})
	}
	return c.report(load, progress, violations, calm, end)
}

// doctor writes down what the agents say of a cluster that does not become well.
func (c *Cluster) doctor() {
	for _, node := range c.up() {
		out, err := c.cli(node, "doctor")
		c.say("", "doctor of %s: %s %v", node.name, strings.TrimSpace(out), err)
	}
}

func (c *Cluster) report(load Workload, progress *Progress, violations []Violation, calm error, end int64) int {
	o := c.options
	counts := load.counts()
	counts["answered"] = len(progress.ok)
	starts := map[string]int{}
	for _, event := range c.log {
		if event.Kind != "" {
			starts[event.Kind]++
		}
	}
	seen := map[string]int{}
	for _, each := range violations {
		if seen[each.Promise]++; seen[each.Promise] <= 5 {
			fmt.Printf("VIOLATION at %.3f: %s: %s\n", float64(each.At-c.began)/1e6, each.Promise, each.What)
		}
	}
	summary := Summary{o.kind, o.seed, o.rate, o.nodes, o.bare, o.ttl, o.join, o.seconds, o.faults, starts, counts, c.count, violations,
		progress.gaps(c.log, end), float64(late.most.Load()) / 1000}
	c.save("summary.json", summary)
	c.save("events.json", c.log)
	fmt.Printf("faults %v, counts %v, excused %v, violations %v, this process stood still for at most %d ms\n",
		starts, counts, c.count, seen, late.most.Load()/1000)
	note(filepath.Join(filepath.Dir(c.dir), "runs.jsonl"), summary)
	if o.keep {
		c.keep()
	}
	if len(violations) > 0 {
		return 1
	}
	if !o.keep {
		must(os.RemoveAll(c.dir))
	}
	return 0
}

func (c *Cluster) save(name string, what any) {
	file, err := os.Create(filepath.Join(c.dir, name))
	must(err)
	defer file.Close()
	out := bufio.NewWriter(file)
	defer out.Flush()
	must(json.NewEncoder(out).Encode(what))
}

// lines saves a history, one operation a line.
func lines[T any](c *Cluster, name string, all []T) {
	file, err := os.Create(filepath.Join(c.dir, name))
	must(err)
	defer file.Close()
	out := bufio.NewWriter(file)
	defer out.Flush()
	encoder := json.NewEncoder(out)
	for _, each := range all {
		must(encoder.Encode(each))
	}
}

func isDone(done <-chan struct{}) bool {
	select {
	case <-done:
		return true
	default:
		return false
	}
}

func pause(done <-chan struct{}, span time.Duration) {
	select {
	case <-done:
	case <-time.After(span):
	}
}

// anyNode picks an agent as a client does that has a list of them, and leaves out those that do not answer others.
func anyNode(c *Cluster, rng *rand.Rand) *Node {
	for {
		up := c.up()
		quick := slices.DeleteFunc(slices.Clone(up), func(node *Node) bool { return node.slow.Load() > 0 })
		if len(quick) > 0 {
			up = quick
		}
		if len(up) > 0 {
			return up[rng.Intn(len(up))]
		}
		time.Sleep(100 * time.Millisecond)
	}
}
