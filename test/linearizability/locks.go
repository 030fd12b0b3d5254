package main

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"net/http"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"sort"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// Locks is the workload that acquires locks through streams, sessions and `murmur lock`
// (docs/locks.md). It checks that tokens increase, and that at most one client at a time considers
// itself the holder under the documented client rules. Holders write rows with their fencing token.
// Some keep writing after losing the lock, and those writes must be rejected (docs/fencing.md).
type Locks struct {
	c          *Cluster
	progress   *Progress
	fence      *Fence
	mu         sync.Mutex
	holds      []Hold
	refused    map[string]int
	violations []Violation
}

// Hold is a period during which a client considered itself the holder of a lock.
type Hold struct {
	Name  string `json:"name"`
	Token int    `json:"token"`
	Node  string `json:"node"`
	// How the lock was acquired: stream, session or command.
	How   string `json:"how"`
	Asked int64  `json:"asked"`
	From  int64  `json:"from"`
	Until int64  `json:"until"`
	// Signalled is when the command received SIGTERM, which `murmur lock` sends if the lock is
	// lost.
	Signalled int64 `json:"told,omitempty"`
	// Why the hold ended: released, closed, lost, ended (end of stream) or silent (heartbeat
	// timeout).
	Why string `json:"why"`
}

// heartbeatTimeout is how long a stream may be silent before the client must consider its lock
// lost.
const heartbeatTimeout = time.Second

var lockNames = []string{"alpha", "beta", "gamma", "delta"}

func newLocks(c *Cluster, progress *Progress) *Locks {
	return &Locks{c: c, progress: progress, fence: newFence(c, progress), refused: map[string]int{}}
}

func (l *Locks) prepare() error {
	if !l.c.hasRows() {
		return nil
	}
	return createKeyspace(l.c)
}

func (l *Locks) clients() int { return 9 * l.c.scale() }

func (l *Locks) client(id int, rng *rand.Rand, done <-chan struct{}) {
	for l.c.awaitTurn(done, rng); !isDone(done); l.c.awaitTurn(done, rng) {
		node := pickNode(l.c, rng)
		name := l.pickLockName(rng)
		switch {
		case id == 0 || id == 2:
			l.holdByCommand(node, name, rng)
			sleepUnlessDone(done, time.Duration(500+rng.Intn(2000))*time.Millisecond)
		case id == 1 || id%9 == 7 && id > 9:
			l.holdBySession(node, rng, done)
		case id == 6 || id == 7 || id == 8:
			// These clients never release their lock, so it changes hands only when it is lost.
			if node = l.c.nodes[id-6]; node.gone {
				node = pickNode(l.c, rng)
			}
			l.holdByStream(node, "keep", rng, done)
		default:
			l.holdByStream(node, name, rng, done)
		}
	}
}

func (l *Locks) pickLockName(rng *rand.Rand) string {
	return fmt.Sprintf("%s%d", lockNames[rng.Intn(len(lockNames))], rng.Intn(l.c.scale()))
}

// workDuration returns a random time for which a client holds its lock.
func (l *Locks) workDuration(rng *rand.Rand) time.Duration {
	return time.Duration(10+rng.Intn(400)/l.c.scale()) * time.Millisecond
}

func (l *Locks) recordHold(hold Hold) {
	l.mu.Lock()
	l.holds = append(l.holds, hold)
	l.mu.Unlock()
}

func (l *Locks) countRejection(why string) {
	l.mu.Lock()
	l.refused[why]++
	l.mu.Unlock()
}

type lockEvent struct {
	Event, Why, Session, Name string
	Token                     int
	Error                     struct{ Code string }
	at                        int64
}

// readLockEvents parses the lines of a lock stream and records the arrival time of each.
func readLockEvents(response *http.Response) <-chan lockEvent {
	events := make(chan lockEvent, 1000)
	go func() {
		defer close(events)
		in := bufio.NewScanner(response.Body)
		for in.Scan() {
			line := lockEvent{at: now()}
			if json.Unmarshal(in.Bytes(), &line) == nil {
				events <- line
			}
		}
	}()
	return events
}

func (l *Locks) post(node *Node, path string) (*http.Response, context.CancelFunc, error) {
	ctx, cancel := context.WithCancel(context.Background())
	request, err := http.NewRequestWithContext(ctx, "POST", api+path, nil)
	must(err)
	defer node.trackRequest()()
	deadline := time.AfterFunc(5*time.Second, cancel)
	response, err := node.http.Do(request)
	if err == nil && !deadline.Stop() {
		response.Body.Close()
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
	}
	return response, cancel, err
}

// holdByStream acquires a lock on a dedicated stream and holds it for a while.
func (l *Locks) holdByStream(node *Node, name string, rng *rand.Rand, done <-chan struct{}) {
	wait := []string{"?wait=0", "?wait=1500", "?wait=8000", ""}[rng.Intn(4)]
	keeps := name == "keep"
	if keeps {
		wait = ""
	}
	hold := Hold{Name: name, Node: node.name, How: "stream", Asked: now()}
	response, cancel, err := l.post(node, "/v1/locks/"+name+wait)
	if err != nil {
		l.countRejection("no response")
		return
	}
	defer cancel()
	defer response.Body.Close()
	if response.StatusCode != 200 {
		l.countRejection(strconv.Itoa(response.StatusCode))
		return
	}
	events := readLockEvents(response)
	last := now()
	var work <-chan time.Time
	finish := func(why string, until int64) {
		if hold.From > 0 {
			hold.Until, hold.Why = until, why
			l.recordHold(hold)
		}
	}
	for {
		remaining := time.Duration(last-now())*time.Microsecond + heartbeatTimeout
		select {
		case line, ok := <-events:
			if !ok {
				finish("ended", now())
				return
			}
			last = line.at
			switch line.Event {
			case "granted":
				hold.From, hold.Token = line.at, line.Token
				l.progress.recordSuccess()
				work = time.After(l.workDuration(rng))
				if rng.Intn(12) == 0 {
					work = time.After(5 * time.Second)
				}
				if keeps {
					work = nil
				}
				go l.write(node, name, line.Token, rng.Intn(3) == 0, rng.Int63())
			case "lost":
				finish("lost", line.at)
				return
			case "refused":
				l.countRejection(line.Error.Code)
				return
			}
		case <-time.After(remaining):
			// By the client rules the hold ended one timeout after the last line, even if noticed
			// later.
			finish("silent", last+heartbeatTimeout.Microseconds())
			return
		case <-work:
			if rng.Intn(15) == 0 {
				finish("closed", now())
				return
			}
			finish("released", now())
			node.request("DELETE", fmt.Sprintf("%s/v1/locks/%s?token=%d", api, name, hold.Token), "", 2*time.Second)
			return
		case <-done:
			if keeps {
				finish("released", now())
			}
			if keeps || hold.From == 0 {
				return
			}
			done = nil
		}
	}
}

// write updates the row that the lock protects. A zombie writer continues for several seconds, even
// if it no longer holds the lock.
func (l *Locks) write(node *Node, name string, token int, isZombie bool, seed int64) {
	if !l.c.hasRows() {
		return
	}
	rng := rand.New(rand.NewSource(seed))
	l.fence.read(node, "row-"+name, name, token)
	l.fence.write(node, "row-"+name, name, token)
	if !isZombie {
		return
	}
	for range 3 {
		time.Sleep(time.Duration(500+rng.Intn(2500)) * time.Millisecond)
		l.fence.write(pickNode(l.c, rng), "row-"+name, name, token)
	}
}

// holdBySession acquires several locks through one session stream.
func (l *Locks) holdBySession(node *Node, rng *rand.Rand, done <-chan struct{}) {
	response, cancel, err := l.post(node, "/v1/sessions")
	if err != nil {
		return
	}
	defer cancel()
	defer response.Body.Close()
	if response.StatusCode != 200 {
		return
	}
	events := readLockEvents(response)
	var mu sync.Mutex
	held := map[string]*Hold{}
	over, last := int64(0), now()
	id := make(chan string, 1)
	finish := func(hold *Hold, why string, until int64) {
		if hold != nil && hold.Until == 0 {
			hold.Until, hold.Why = until, why
			l.recordHold(*hold)
			delete(held, hold.Name)
		}
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			remaining := time.Duration(last-now())*time.Microsecond + heartbeatTimeout
			why, at := "", int64(0)
			select {
			case line, ok := <-events:
				if !ok {
					why, at = "ended", now()
					break
				}
				last = line.at
				if line.Event == "session" {
					id <- line.Session
				}
				if line.Event == "lost" {
					mu.Lock()
					if hold := held[line.Name]; hold != nil && hold.Token == line.Token {
						finish(hold, "lost", line.at)
					}
					mu.Unlock()
				}
				continue
			case <-time.After(remaining):
				why, at = "silent", last+heartbeatTimeout.Microseconds()
			}
			mu.Lock()
			over = at
			for _, hold := range held {
				finish(hold, why, at)
			}
			mu.Unlock()
			cancel()
			return
		}
	}()
	var session string
	select {
	case session = <-id:
	case <-ended:
		return
	}
	for range 10 {
		if isDone(done) {
			break
		}
		name := l.pickLockName(rng)
		mu.Lock()
		isOver, has := over != 0, held[name] != nil
		mu.Unlock()
		if isOver {
			return
		}
		if has {
			continue
		}
		hold := &Hold{Name: name, Node: node.name, How: "session", Asked: now()}
		var granted struct{ Token int }
		reply := node.request("POST", fmt.Sprintf("%s/v1/locks/%s?session=%s&wait=%d", api, name, session, rng.Intn(2)*1500), "", 10*time.Second)
		if !reply.decode(&granted) {
			l.countRejection(strconv.Itoa(reply.status))
			continue
		}
		mu.Lock()
		hold.From, hold.Token = now(), granted.Token
		if over == 0 {
			held[name] = hold
			l.progress.recordSuccess()
		}
		mu.Unlock()
		time.Sleep(l.workDuration(rng))
		if rng.Intn(3) == 0 {
			continue // Keep this lock while acquiring the next.
		}
		mu.Lock()
		finish(held[name], "released", now())
		mu.Unlock()
		node.request("DELETE", fmt.Sprintf("%s/v1/locks/%s?token=%d", api, name, hold.Token), "", 2*time.Second)
	}
	mu.Lock()
	for _, hold := range held {
		finish(hold, "closed", now())
	}
	mu.Unlock()
	cancel()
	<-ended
}

// holdByCommand runs `murmur lock` with a command that records when it was running.
func (l *Locks) holdByCommand(node *Node, name string, rng *rand.Rand) {
	self, err := os.Executable()
	must(err)
	file := filepath.Join(l.c.dir, fmt.Sprintf("beat-%d-%s", now(), node.name))
	// The command may linger after SIGTERM, like an application that cleans up.
	runs, lingers := 200+rng.Intn(2500), rng.Intn(2)*(300+rng.Intn(450))
	if rng.Intn(4) == 0 {
		runs = 6000
	}
	cmd := exec.Command("node", l.c.options.murmur, "lock", name, "--wait", "5", "-E", "0", "--",
		self, "beat", file, strconv.Itoa(runs), strconv.Itoa(lingers))
	cmd.Env = append(os.Environ(), "MURMUR_API="+api, "HOME="+node.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := inNamespace(l.c.ns(node.i), cmd.Start); err != nil {
		return
	}
	if rng.Intn(6) == 0 {
		// Kill only `murmur lock`. Its command must keep the lock until it exits.
		time.AfterFunc(time.Duration(700+rng.Intn(1500))*time.Millisecond, func() { _ = cmd.Process.Kill() })
	}
	_ = cmd.Wait()
}

// runHeartbeat is the command under `murmur lock`. It writes the time to a file every 5 ms, so the
// last entry shows until when it ran.
func runHeartbeat(args []string) {
	file, err := os.Create(args[0])
	must(err)
	runs, _ := strconv.Atoi(args[1])
	lingers, _ := strconv.Atoi(args[2])
	signals := make(chan os.Signal, 4)
	signal.Notify(signals, syscall.SIGTERM, syscall.SIGINT)
	fmt.Fprintf(file, "%s %s %d\n", os.Getenv("MURMUR_LOCK"), os.Getenv("MURMUR_TOKEN"), now())
	end := now() + int64(runs)*1000
	why := "done"
	for now() < end {
		select {
		case <-signals:
			if why == "done" {
				why, end = "told", now()+int64(lingers)*1000
				fmt.Fprintf(file, "SIGTERM %d\n", now())
			}
		case <-time.After(5 * time.Millisecond):
		}
		fmt.Fprintf(file, "%d\n", now())
	}
	fmt.Fprintf(file, "%s\n", why)
}

func (l *Locks) finish() {
	time.Sleep(3 * time.Second) // Wait for commands that outlive `murmur lock`.
	files, _ := filepath.Glob(filepath.Join(l.c.dir, "beat-*"))
	for _, file := range files {
		bytes, err := os.ReadFile(file)
		must(err)
		all := strings.Split(strings.TrimSpace(string(bytes)), "\n")
		args := strings.Fields(all[0])
		if len(args) != 3 {
			continue
		}
		hold := Hold{Name: args[0], How: "command", Why: "killed", Node: file[strings.LastIndex(file, "-")+1:]}
		hold.Token, _ = strconv.Atoi(args[1])
		hold.From, _ = strconv.ParseInt(args[2], 10, 64)
		hold.Asked, hold.Until = hold.From, hold.From
		for _, line := range all[1:] {
			if at, err := strconv.ParseInt(line, 10, 64); err == nil {
				hold.Until = at
			} else if signalledAt, ok := strings.CutPrefix(line, "SIGTERM "); ok {
				hold.Signalled, _ = strconv.ParseInt(signalledAt, 10, 64)
			} else {
				hold.Why = line
			}
		}
		l.holds = append(l.holds, hold)
		_ = os.Remove(file)
	}
	l.fence.finish()
}

func (l *Locks) check() []Violation {
	sort.Slice(l.holds, func(i, j int) bool { return l.holds[i].From < l.holds[j].From })
	saveHistory(l.c, "history.jsonl", l.holds)
	var found []Violation
	by := map[string][]Hold{}
	for _, hold := range l.holds {
		by[hold.Name] = append(by[hold.Name], hold)
	}
	for _, holds := range by {
		tokens := map[int]bool{}
		for i, a := range holds {
			if tokens[a.Token] {
				found = append(found, Violation{"a lock's tokens never repeat", toJSON(a), a.From})
			}
			tokens[a.Token] = true
			for _, b := range holds[i+1:] {
				overlap := a.Until - b.From
				if overlap > 0 {
					guarantee := "a lock has at most one holder at a time"
					if a.Signalled > 0 && a.Signalled <= b.From {
						guarantee = "a command exits before its lock is granted again"
					}
					if slow := stalls.stalledNear(b.From); overlap < slow {
						l.c.exempt("the judge stalled and may have recorded the end of a hold late")
						continue
					}
					found = append(found, Violation{guarantee, fmt.Sprintf("for %.3f s: %s and %s", float64(min(a.Until, b.Until)-b.From)/1e6, toJSON(a), toJSON(b)), b.From})
				} else if b.Token < a.Token {
					found = append(found, Violation{"a lock's tokens never decrease", toJSON(a) + " before " + toJSON(b), b.From})
				}
			}
		}
	}
	return append(append(found, l.violations...), l.fence.check()...)
}

func toJSON(what any) string {
	text, err := json.Marshal(what)
	must(err)
	return string(text)
}

func (l *Locks) counts() map[string]int {
	counts := l.fence.counts()
	for _, hold := range l.holds {
		counts["held by "+hold.How]++
		counts["ended: "+hold.Why]++
	}
	for why, count := range l.refused {
		counts["refused "+why] = count
	}
	return counts
}
