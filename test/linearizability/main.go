// The judge tests the guarantees documented in docs/. It runs agents as real processes on separate
// virtual hosts, injects faults, and checks the history that clients observed. README.md lists the
// checked properties and explains how to run it.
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

// Options holds the parameters of one run, taken from flags or derived from the seed.
type Options struct {
	seed      int64
	kind      string
	rate      float64
	seconds   int
	nodes     int
	spares    int
	ttl       int
	ephemeral int // how many of the nodes run with --ephemeral
	join      bool
	tls       bool // the API serves HTTPS
	keep      bool
	skew      time.Duration
	murmur    string
	released  string
	mixed     bool // every other agent runs the released build for the whole run
	share     string
	burst     string
	faults    []string
	resize    bool // run the resize scenario instead of random faults
}

// Workload generates client requests during a run and checks the resulting history.
type Workload interface {
	// prepare creates what the clients need, such as a keyspace, before the first fault.
	prepare() error
	// client runs one client until done is closed.
	client(id int, rng *rand.Rand, done <-chan struct{})
	clients() int
	// finish collects the final state after all faults have been healed.
	finish()
	// check returns the guarantees that the history violates.
	check() []Violation
	// counts returns statistics for the summary, such as operations by kind and outcome.
	counts() map[string]int
}

// Violation is one observed breach of a documented guarantee.
type Violation struct {
	Guarantee string `json:"promise"`
	What      string `json:"what"`
	At        int64  `json:"at"`
}

// never is the end time of an operation without a response, or of a lease that has not ended.
const never = math.MaxInt64

// Progress records the times of successful operations, to measure the outage that a fault causes.
type Progress struct {
	mu sync.Mutex
	ok []int64
}

func (p *Progress) recordSuccess() {
	p.mu.Lock()
	p.ok = append(p.ok, now())
	p.mu.Unlock()
}

// Gap is the longest period without a successful operation during one fault.
type Gap struct {
	Fault   string  `json:"fault"`
	Kinds   string  `json:"kinds"`
	Seconds float64 `json:"seconds"`
}

// gaps returns one Gap per fault, measured from the fault's start to the start of the next fault.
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

// stallMonitor records the periods in which the judge itself was not scheduled. The timestamps that
// its clients record can be late by the length of such a stall.
type stallMonitor struct {
	mu      sync.Mutex
	spans   [][2]int64
	longest atomic.Int64
}

func (l *stallMonitor) watch() {
	for last := now(); ; {
		time.Sleep(5 * time.Millisecond)
		at := now()
		if late := at - last - 5000; late > 20_000 {
			l.mu.Lock()
			l.spans = append(l.spans, [2]int64{last, at})
			l.mu.Unlock()
			if late > l.longest.Load() {
				l.longest.Store(late)
			}
		}
		last = at
	}
}

// stalledNear returns the total length, in microseconds, of the stalls around the given time.
func (l *stallMonitor) stalledNear(at int64) int64 {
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

var stalls stallMonitor

func main() {
	switch {
	case len(os.Args) > 1 && os.Args[1] == "beat":
		runHeartbeat(os.Args[2:])
	case len(os.Args) > 1 && os.Args[1] == "figures":
		printFigures(os.Args[2:])
	case os.Getenv(isolatedEnvVar) == "":
		os.Exit(runIsolated())
	default:
		os.Exit(run(configureCluster()))
	}
}

var defaultFaults = []string{"kill", "all", "loop", "stop", "part", "loss", "clock", "full", "roll", "ring", "empty", "earlier", "release", "twin"}

// supportsFault reports whether a fault applies to this run's builds and its mix of persistent and
// ephemeral agents (docs/containers.md).
func (o Options) supportsFault(fault string) bool {
	switch fault {
	case "twin":
		return o.ephemeral > 0
	case "release":
		return o.released != "" && !o.mixed
	case "empty", "earlier", "full":
		return o.ephemeral < o.nodes
	case "clock": // Fencing tokens increase across ring resets only if no clock is set back.
		return 2*o.ephemeral < o.nodes
	}
	return true
}

// configureCluster parses the flags and derives all unspecified options from the seed.
func configureCluster() *Cluster {
	var o Options
	flag.Int64Var(&o.seed, "seed", 0, "selects the faults; 0 picks a new seed")
	flag.StringVar(&o.kind, "kind", "rows", "texts, locks, holders, rows or shares")
	flag.BoolVar(&o.tls, "tls", false, "with --kind holders: the API serves HTTPS")
	flag.Float64Var(&o.rate, "rate", 10, "requests per second, over all clients")
	flag.IntVar(&o.seconds, "seconds", 60, "duration of the fault phase")
	flag.IntVar(&o.nodes, "nodes", 0, "number of agents that bootstrap the ring; 0 lets the seed choose 3 or 5")
	flag.IntVar(&o.ttl, "ttl", 0, "--lock-ttl in milliseconds; 0 lets the seed choose")
	flag.BoolVar(&o.keep, "keep", false, "keep the data directories, and the logs even if the run passes")
	flag.DurationVar(&o.skew, "skew", 0, "offset of the first host's wall clock for the whole run, such as 2s")
	flag.StringVar(&o.murmur, "murmur", "dist/murmur.js", "the command under test")
	flag.StringVar(&o.released, "released", "", "the command of a released build, for the release fault and --mixed")
	flag.BoolVar(&o.mixed, "mixed", false, "run every other agent with the released build")
	given := flag.String("faults", "", strings.Join(slices.Concat(defaultFaults, datacenterFaults), ",")+",alter or none; by default the seed chooses")
	flag.IntVar(&o.ephemeral, "ephemeral", -1, "number of ephemeral agents; by default the seed chooses")
	mode := flag.String("join", "", "yes or no: bootstrap an encrypted cluster with --new and --join; by default the seed chooses")
	var hosts Hosts
	flag.IntVar(&hosts.datacenters, "datacenters", 1, "1 to 3 datacenters, by default with three agents each")
	flag.IntVar(&hosts.rttMillis, "rtt", 100, "round trip between two datacenters, in milliseconds")
	flag.StringVar(&hosts.linkScript, "link-script", "bench/datacenters/delay-link.sh", "the script that builds a delayed link")
	flag.BoolVar(&o.resize, "resize", false, "instead of random faults, grow from 6 to 12 agents in one movement and shrink back")
	net := flag.Int("net", 0, "third octet of the hosts' addresses, 10.77.N.x")
	out := flag.String("out", "runs", "folder for logs and histories")
	clockLibrary := flag.String("clock", "clock.so", "the shared library built from preload/clock.c")
	flag.StringVar(&o.share, "share", "share.mjs", "the application that joins the shard group")
	flag.StringVar(&o.burst, "burst", "burst.mjs", "the application that uses the Node client")
	flag.Parse()
	if o.seed == 0 {
		o.seed = time.Now().UnixNano() % 1_000_000
	}
	// Use a generator separate from that of the faults, so that overriding one choice with a flag
	// leaves the other choices unchanged.
	rng := rand.New(rand.NewSource(o.seed ^ 0x5eed))
	nodes, ttl, join := []int{3, 5}[rng.Intn(2)], []int{2000, 2000, 3000, 10_000}[rng.Intn(4)], rng.Intn(3) == 0
	if hosts.datacenters != 1 {
		hosts.checkDatacenters(o.nodes)
		nodes = replicasPerDatacenter * hosts.datacenters
	}
	if o.resize {
		if o.kind != "rows" || o.nodes != 0 || *given != "" || o.mixed || hosts.datacenters > 1 {
			exitWithUsageError("--resize needs --kind rows, and excludes --nodes, --faults, --mixed and --datacenters")
		}
		nodes, o.spares, *given = resizeNodes, resizeNodes, "none"
	}
	if o.kind == "holders" {
		if o.nodes != 0 || *given != "" || o.mixed || hosts.datacenters > 1 {
			exitWithUsageError("--kind holders excludes --nodes, --faults, --mixed and --datacenters")
		}
		nodes, ttl, join, *given = unwatchedAgent, 10_000, false, "none"
	} else if o.tls {
		exitWithUsageError("--tls needs --kind holders")
	}
	if o.nodes == 0 {
		o.nodes = nodes
	}
	ephemeral := []int{0, 1 + rng.Intn(o.nodes-1), o.nodes}[rng.Intn(3)]
	if o.kind != "locks" && o.kind != "shares" {
		o.ephemeral = 0 // Rows and value registers need disks to survive a restart of all agents.
	} else if hosts.datacenters > 1 {
		if o.ephemeral > 0 {
			exitWithUsageError("--datacenters excludes --ephemeral")
		}
		o.ephemeral = 0
	} else if o.ephemeral < 0 {
		o.ephemeral = ephemeral
	}
	isUnsupported := func(each string) bool { return !o.supportsFault(each) }
	kinds := slices.DeleteFunc(slices.Clone(defaultFaults), isUnsupported)
	rng.Shuffle(len(kinds), func(i, j int) { kinds[i], kinds[j] = kinds[j], kinds[i] })
	o.faults = kinds[:2+rng.Intn(4)]
	if hosts.datacenters > 1 {
		o.faults = slices.Concat(o.faults, datacenterFaults)
	}
	if o.ttl == 0 {
		o.ttl = ttl
	}
	if *given == "none" {
		o.faults = nil
	} else if *given != "" {
		o.faults = slices.DeleteFunc(strings.Split(*given, ","), isUnsupported)
	}
	slices.Sort(o.faults)
	for _, each := range o.faults {
		if faults[each] == nil {
			exitWithUsageError("no such fault: " + each)
		}
		if hosts.datacenters == 1 && slices.Contains(datacenterFaults, each) {
			exitWithUsageError("the fault " + each + " needs --datacenters")
		}
	}
	if o.mixed && o.released == "" {
		exitWithUsageError("--mixed needs --released")
	}
	if workloads[o.kind] == nil {
		exitWithUsageError("no such kind: " + o.kind)
	}
	// --new requires a persistent agent, and persistent agents must then remain the majority.
	o.join = (*mode == "yes" || *mode == "" && join) && 2*o.ephemeral < o.nodes
	if slices.Contains(o.faults, "ring") {
		o.spares = 3
	}
	name := fmt.Sprintf("%s-%d-%s", o.kind, o.seed, time.Now().Format("150405"))
	folder := absolutePath(filepath.Join(*out, name))
	must(os.MkdirAll(folder, 0o755))
	o.murmur, o.share, o.burst = absolutePath(o.murmur), absolutePath(o.share), absolutePath(o.burst)
	if o.released != "" {
		o.released = absolutePath(o.released)
	}
	hosts.subnet, hosts.linkScript = fmt.Sprintf("10.77.%d.", *net), absolutePath(hosts.linkScript)
	c := &Cluster{Hosts: hosts, options: o, dir: folder, clockLibrary: absolutePath(*clockLibrary)}
	c.rate = o.rate
	return c
}

func exitWithUsageError(message string) {
	fmt.Fprintln(os.Stderr, "judge:", message)
	os.Exit(2)
}

func absolutePath(path string) string {
	found, err := filepath.Abs(path)
	must(err)
	return found
}

var workloads = map[string]func(*Cluster, *Progress) Workload{
	"texts":   func(c *Cluster, p *Progress) Workload { return newRegisters(c, p) },
	"locks":   func(c *Cluster, p *Progress) Workload { return newLocks(c, p) },
	"holders": func(c *Cluster, p *Progress) Workload { return &Holders{c: c, progress: p} },
	"rows":    func(c *Cluster, p *Progress) Workload { return newRows(c, p) },
	"shares":  func(c *Cluster, p *Progress) Workload { return newShards(c, p) },
}

func run(c *Cluster) int {
	o := c.options
	fmt.Printf("kind %s, seed %d, %.0f requests/s, %d agents (%d ephemeral), datacenters: %d, lock ttl %d ms, encrypted: %v, faults: %s, %d s, in %s\n",
		o.kind, o.seed, o.rate, o.nodes, o.ephemeral, c.datacenters, o.ttl, o.join, strings.Join(o.faults, " "), o.seconds, filepath.Base(c.dir))
	stop := make(chan os.Signal, 1)
	signal.Notify(stop, syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	go func() {
		<-stop
		fmt.Println("stopped")
		_ = syscall.Kill(-1, syscall.SIGKILL) // every process in this run's PID namespace except this one
		_ = os.RemoveAll(c.dir)
		os.Exit(130)
	}()
	mountPrivateFilesystems()
	c.bootstrap(o.nodes, o.nodes+o.spares)
	go stalls.watch()
	progress := &Progress{}
	load := workloads[o.kind](c, progress)
	must(load.prepare())
	c.logEvent("", "ready")
	done := make(chan struct{})
	var clients sync.WaitGroup
	for id := range load.clients() {
		clients.Go(func() { load.client(id, rand.New(rand.NewSource(o.seed*1000+int64(id))), done) })
	}
	nemesis := newNemesis(c)
	if !o.resize {
		nemesis.run(time.Now().Add(time.Duration(o.seconds) * time.Second))
	} else if err := c.runResize(); err != nil {
		c.addViolation("the ring grows and shrinks in one movement each", "%v", err)
	}
	recoveryErr := nemesis.healAll()
	c.logEvent("", "recovery finished, error: %v", recoveryErr)
	if recoveryErr != nil {
		c.logDoctorReports()
	}
	time.Sleep(2 * time.Second)
	end := now()
	close(done)
	clients.Wait()
	load.finish()
	violations := append(load.check(), c.violations...)
	if recoveryErr != nil {
		violations = append(violations, Violation{"every agent is ready within two minutes of the last fault", recoveryErr.Error(), end})
	}
	return c.report(load, progress, violations, recoveryErr, end)
}

// logDoctorReports logs each agent's `murmur doctor` output, to explain a failed recovery.
func (c *Cluster) logDoctorReports() {
	for _, node := range c.up() {
		out, err := c.cli(node, "doctor")
		c.logEvent("", "doctor of %s: %s %v", node.name, strings.TrimSpace(out), err)
	}
}

func (c *Cluster) report(load Workload, progress *Progress, violations []Violation, recoveryErr error, end int64) int {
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
		if seen[each.Guarantee]++; seen[each.Guarantee] <= 5 {
			fmt.Printf("VIOLATION at %.3f: %s: %s\n", float64(each.At-c.began)/1e6, each.Guarantee, each.What)
		}
	}
	summary := Summary{o.kind, o.seed, o.rate, o.nodes, o.ephemeral, o.ttl, o.join, o.seconds, o.faults, starts, counts, c.count, violations,
		progress.gaps(c.log, end), float64(stalls.longest.Load()) / 1000}
	c.save("summary.json", summary)
	c.save("events.json", c.log)
	fmt.Printf("faults %v, counts %v, exemptions %v, violations %v, longest stall of the judge %d ms\n",
		starts, counts, c.count, seen, stalls.longest.Load()/1000)
	appendSummary(filepath.Join(filepath.Dir(c.dir), "runs.jsonl"), summary)
	if o.keep {
		c.saveDisks()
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

// saveHistory writes a history as JSON Lines, one operation per line.
func saveHistory[T any](c *Cluster, name string, all []T) {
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

func sleepUnlessDone(done <-chan struct{}, span time.Duration) {
	select {
	case <-done:
	case <-time.After(span):
	}
}

// pickNode chooses a random running agent. Like a client with a list of endpoints, it avoids agents
// with overdue responses if any other is available.
func pickNode(c *Cluster, rng *rand.Rand) *Node {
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
