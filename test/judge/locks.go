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

// Locks are taken over the API, by streams and by sessions, and by the command `murmur lock` (docs/locks.md). Who
// holds one by its own view, by the rules that the documentation gives to clients, is the only one; tokens rise. Holders
// write rows with their token, and so do some that have lost the lock: those have to be refused (docs/fencing.md).
type Locks struct {
	c        *Cluster
	progress *Progress
	fence    *Fence
	mu       sync.Mutex
	holds    []Hold
	refused  map[string]int
	strange  []Violation
}

// Hold is a time for which somebody held a lock by its own view.
type Hold struct {
	Name  string `json:"name"`
	Token int    `json:"token"`
	Node  string `json:"node"`
	// stream, session or command.
	How   string `json:"how"`
	Asked int64  `json:"asked"`
	From  int64  `json:"from"`
	Until int64  `json:"until"`
	// Told is when a command got SIGTERM, as it does when its lock is lost.
	Told int64 `json:"told,omitempty"`
	// Why it ended: released, closed, lost, ended (the stream), silent.
	Why string `json:"why"`
}

// silence is after how long without a line a client has lost its lock.
const silence = time.Second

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

func (l *Locks) clients() int { return 9 * l.c.times() }

func (l *Locks) client(id int, rng *rand.Rand, done <-chan struct{}) {
	for l.c.turn(done, rng); !isDone(done); l.c.turn(done, rng) {
		node := anyNode(l.c, rng)
		name := l.name(rng)
		switch {
		case id == 0 || id == 2:
			l.command(node, name, rng)
			pause(done, time.Duration(500+rng.Intn(2000))*time.Millisecond)
		case id == 1 || id%9 == 7 && id > 9:
			l.session(node, rng, done)
		case id == 6 || id == 7 || id == 8:
			// Programs that hold one lock for as long as they can: others get it only by a loss.
			if node = l.c.nodes[id-6]; node.gone {
				node = anyNode(l.c, rng)
			}
			l.stream(node, "keep", rng, done)
		default:
			l.stream(node, name, rng, done)
		}
	}
}

func (l *Locks) name(rng *rand.Rand) string {
	return fmt.Sprintf("%s%d", lockNames[rng.Intn(len(lockNames))], rng.Intn(l.c.times()))
}

// works is how long a program needs its lock.
func (l *Locks) works(rng *rand.Rand) time.Duration {
	return time.Duration(10+rng.Intn(400)/l.c.times()) * time.Millisecond
}

func (l *Locks) held(hold Hold) {
	l.mu.Lock()
	l.holds = append(l.holds, hold)
	l.mu.Unlock()
}

func (l *Locks) turned(why string) {
	l.mu.Lock()
	l.refused[why]++
	l.mu.Unlock()
}

type lockLine struct {
	Event, Why, Session, Name string
	Token                     int
	Error                     struct{ Code string }
	at                        int64
}

// follow reads the lines of a stream, each with the time at which it came.
func follow(response *http.Response) <-chan lockLine {
	said := make(chan lockLine, 1000)
	go func() {
		defer close(said)
		in := bufio.NewScanner(response.Body)
		for in.Scan() {
			line := lockLine{at: now()}
			if json.Unmarshal(in.Bytes(), &line) == nil {
				said <- line
			}
		}
	}()
	return said
}

func (l *Locks) post(node *Node, path string) (*http.Response, context.CancelFunc, error) {
	ctx, cancel := context.WithCancel(context.Background())
	request, err := http.NewRequestWithContext(ctx, "POST", api+path, nil)
	must(err)
	defer node.waits()()
	impatience := time.AfterFunc(5*time.Second, cancel)
	response, err := node.http.Do(request)
	if err == nil && !impatience.Stop() {
		response.Body.Close()
		err = context.DeadlineExceeded
	}
	if err != nil {
		cancel()
	}
	return response, cancel, err
}

// stream takes a lock by a stream of its own, and holds it for a while.
func (l *Locks) stream(node *Node, name string, rng *rand.Rand, done <-chan struct{}) {
	wait := []string{"?wait=0", "?wait=1500", "?wait=8000", ""}[rng.Intn(4)]
	keeps := name == "keep"
	if keeps {
		wait = ""
	}
	hold := Hold{Name: name, Node: node.name, How: "stream", Asked: now()}
	response, cancel, err := l.post(node, "/v1/locks/"+name+wait)
	if err != nil {
		l.turned("no answer")
		return
	}
	defer cancel()
	defer response.Body.Close()
	if response.StatusCode != 200 {
		l.turned(strconv.Itoa(response.StatusCode))
		return
	}
	said := follow(response)
	last := now()
	var work <-chan time.Time
	finish := func(why string, until int64) {
		if hold.From > 0 {
			hold.Until, hold.Why = until, why
			l.held(hold)
		}
	}
	for {
		quiet := time.Duration(last-now())*time.Microsecond + silence
		select {
		case line, ok := <-said:
			if !ok {
				finish("ended", now())
				return
			}
			last = line.at
			switch line.Event {
			case "granted":
				hold.From, hold.Token = line.at, line.Token
				l.progress.succeeded()
				work = time.After(l.works(rng))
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
				l.turned(line.Error.Code)
				return
			}
		case <-time.After(quiet):
			// By the rules it ended a second after the last line, however late this is noticed.
			finish("silent", last+silence.Microseconds())
			return
		case <-work:
			if rng.Intn(15) == 0 {
				finish("closed", now())
				return
			}
			finish("released", now())
			node.ask("DELETE", fmt.Sprintf("%s/v1/locks/%s?token=%d", api, name, hold.Token), "", 2*time.Second)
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

// write changes the row that the lock guards. A ghost goes on for some seconds after it lost the lock.
func (l *Locks) write(node *Node, name string, token int, ghost bool, seed int64) {
	if !l.c.hasRows() {
		return
	}
	rng := rand.New(rand.NewSource(seed))
	l.fence.read(node, "row-"+name, name, token)
	l.fence.write(node, "row-"+name, name, token)
	if !ghost {
		return
	}
	for range 3 {
		time.Sleep(time.Duration(500+rng.Intn(2500)) * time.Millisecond)
		l.fence.write(anyNode(l.c, rng), "row-"+name, name, token)
	}
}

// session holds several locks by one stream.
func (l *Locks) session(node *Node, rng *rand.Rand, done <-chan struct{}) {
	response, cancel, err := l.post(node, "/v1/sessions")
	if err != nil {
		return
	}
	defer cancel()
	defer response.Body.Close()
	if response.StatusCode != 200 {
		return
	}
	said := follow(response)
	var mu sync.Mutex
	held := map[string]*Hold{}
	over, last := int64(0), now()
	id := make(chan string, 1)
	finish := func(hold *Hold, why string, until int64) {
		if hold != nil && hold.Until == 0 {
			hold.Until, hold.Why = until, why
			l.held(*hold)
			delete(held, hold.Name)
		}
	}
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		for {
			quiet := time.Duration(last-now())*time.Microsecond + silence
			why, at := "", int64(0)
			select {
			case line, ok := <-said:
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
			case <-time.After(quiet):
				why, at = "silent", last+silence.Microseconds()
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
		name := l.name(rng)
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
		answer := node.ask("POST", fmt.Sprintf("%s/v1/locks/%s?session=%s&wait=%d", api, name, session, rng.Intn(2)*1500), "", 10*time.Second)
		if !answer.read(&granted) {
			l.turned(strconv.Itoa(answer.status))
			continue
		}
		mu.Lock()
		hold.From, hold.Token = now(), granted.Token
		if over == 0 {
			held[name] = hold
			l.progress.succeeded()
		}
		mu.Unlock()
		time.Sleep(l.works(rng))
		if rng.Intn(3) == 0 {
			continue // It keeps this one beside the next.
		}
		mu.Lock()
		finish(held[name], "released", now())
		mu.Unlock()
		node.ask("DELETE", fmt.Sprintf("%s/v1/locks/%s?token=%d", api, name, hold.Token), "", 2*time.Second)
	}
	mu.Lock()
	for _, hold := range held {
		finish(hold, "closed", now())
	}
	mu.Unlock()
	cancel()
	<-ended
}

// command runs `murmur lock`: the program under it writes down when it ran.
func (l *Locks) command(node *Node, name string, rng *rand.Rand) {
	self, err := os.Executable()
	must(err)
	file := filepath.Join(l.c.dir, fmt.Sprintf("beat-%d-%s", now(), node.name))
	// It needs some time to end after SIGTERM, as programs do that clean up.
	runs, lingers := 200+rng.Intn(2500), rng.Intn(2)*(300+rng.Intn(450))
	if rng.Intn(4) == 0 {
		runs = 6000
	}
	cmd := exec.Command("node", l.c.options.murmur, "lock", name, "--wait", "5", "-E", "0", "--",
		self, "beat", file, strconv.Itoa(runs), strconv.Itoa(lingers))
	cmd.Env = append(os.Environ(), "MURMUR_API="+api, "HOME="+node.dir)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := inside(l.c.ns(node.i), cmd.Start); err != nil {
		return
	}
	if rng.Intn(6) == 0 {
		// `murmur` alone dies: the command keeps the lock until it ends.
		time.AfterFunc(time.Duration(700+rng.Intn(1500))*time.Millisecond, func() { _ = cmd.Process.Kill() })
	}
	_ = cmd.Wait()
}

// beat is the program under `murmur lock`. The last time that it has written is when it still ran.
func beat(words []string) {
	file, err := os.Create(words[0])
	must(err)
	runs, _ := strconv.Atoi(words[1])
	lingers, _ := strconv.Atoi(words[2])
	told := make(chan os.Signal, 4)
	signal.Notify(told, syscall.SIGTERM, syscall.SIGINT)
	fmt.Fprintf(file, "%s %s %d\n", os.Getenv("MURMUR_LOCK"), os.Getenv("MURMUR_TOKEN"), now())
	end := now() + int64(runs)*1000
	why := "done"
	for now() < end {
		select {
		case <-told:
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
	time.Sleep(3 * time.Second) // for commands that go on without `murmur`
	files, _ := filepath.Glob(filepath.Join(l.c.dir, "beat-*"))
	for _, file := range files {
		bytes, err := os.ReadFile(file)
		must(err)
		all := strings.Split(strings.TrimSpace(string(bytes)), "\n")
		words := strings.Fields(all[0])
		if len(words) != 3 {
			continue
		}
		hold := Hold{Name: words[0], How: "command", Why: "killed", Node: file[strings.LastIndex(file, "-")+1:]}
		hold.Token, _ = strconv.Atoi(words[1])
		hold.From, _ = strconv.ParseInt(words[2], 10, 64)
		hold.Asked, hold.Until = hold.From, hold.From
		for _, line := range all[1:] {
			if at, err := strconv.ParseInt(line, 10, 64); err == nil {
				hold.Until = at
			} else if told, ok := strings.CutPrefix(line, "SIGTERM "); ok {
				hold.Told, _ = strconv.ParseInt(told, 10, 64)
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
	lines(l.c, "history.jsonl", l.holds)
	var found []Violation
	by := map[string][]Hold{}
	for _, hold := range l.holds {
		by[hold.Name] = append(by[hold.Name], hold)
	}
	for _, holds := range by {
		tokens := map[int]bool{}
		for i, a := range holds {
			if tokens[a.Token] {
				found = append(found, Violation{"the tokens of a name never repeat", textOf(a), a.From})
			}
			tokens[a.Token] = true
			for _, b := range holds[i+1:] {
				overlap := a.Until - b.From
				if overlap > 0 {
					promise := "two grants of one name are never valid at the same time"
					if a.Told > 0 && a.Told <= b.From {
						promise = "a command has ended before another program gets its lock"
					}
					if slow := late.near(b.From); overlap < slow {
						l.c.excuse("the judge stood still, and may have noticed an end too late")
						continue
					}
					found = append(found, Violation{promise, fmt.Sprintf("for %.3f s: %s and %s", float64(min(a.Until, b.Until)-b.From)/1e6, textOf(a), textOf(b)), b.From})
				} else if b.Token < a.Token {
					found = append(found, Violation{"the tokens of a name never fall", textOf(a) + " before " + textOf(b), b.From})
				}
			}
		}
	}
	return append(append(found, l.strange...), l.fence.check()...)
}

func textOf(what any) string {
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
