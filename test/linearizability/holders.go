package main

import (
	"bufio"
	"encoding/json"
	"fmt"
	"math/rand"
	"net/http"
	"sync"
	"time"
)

// Holders is the workload for clients on other hosts than their agents, which run with
// --holder-timeout (docs/locks.md). Each client has a host and a lock of its own, and repeats one
// trial. A rival on another agent's host shows when that lock passes on.
type Holders struct {
	c        *Cluster
	progress *Progress
	hosts    []*HolderHost
	mu       sync.Mutex
	trials   []Trial
}

// Trial is one fault of a client's host, and what became of its lock.
type Trial struct {
	Fault   string  `json:"fault"` // cut, cut waiter, pause or loss
	How     string  `json:"how"`   // stream or session
	Agent   string  `json:"agent"` // the URL
	Watched bool    `json:"watched"`
	Outcome string  `json:"outcome"`
	Seconds float64 `json:"seconds"` // from the fault to the outcome
	At      int64   `json:"at"`
}

const (
	holderTimeout = 5 * time.Second
	// Twice what the manual states, because the machine may be busy. Each run reports the longest.
	maxHolderFailover = 2 * (holderTimeout + 5*time.Second)
	// The agent that runs with --holder-timeout 0, for comparison under packet loss.
	unwatchedAgent = 3
	lossPercent    = 10
)

// hasHolderTimeout reports whether an agent's --holder-timeout is on.
func (c *Cluster) hasHolderTimeout(node *Node) bool {
	return c.options.kind == "holders" && node.i != unwatchedAgent
}

// prepare gives each of four faults a host for IPv4, IPv4 on a dual-stack socket, and IPv6. The
// last host is that of the comparison.
func (h *Holders) prepare() error {
	for _, node := range h.c.nodes {
		h.c.addIPv6(node.i)
	}
	for id := range h.clients() - 1 {
		h.hosts = append(h.hosts, newHolderHost(h.c, 100+id, h.c.nodes[min(id%3, 1)], id%3 == 2))
	}
	h.hosts = append(h.hosts, newHolderHost(h.c, 99, h.c.nodes[unwatchedAgent-1], false))
	return nil
}

func (h *Holders) clients() int { return 4*3 + 1 }

func (h *Holders) client(id int, rng *rand.Rand, done <-chan struct{}) {
	host := h.hosts[id]
	if id/3 >= 3 {
		h.holdUnderLoss(host, done)
		return
	}
	for round := id; !isDone(done); round++ {
		// Vary the phase of the fault against the heartbeats and the agent's polls.
		time.Sleep(time.Duration(rng.Intn(1000)) * time.Millisecond)
		name, how := fmt.Sprintf("h%d-%d", id, round), []string{"stream", "session"}[round%2]
		switch id / 3 {
		case 0:
			h.cutHolder(host, name, how)
		case 1:
			h.cutWaiter(host, name)
		default:
			// Both kinds at once, because a pause can outlast the run.
			var pauses sync.WaitGroup
			pauses.Go(func() { h.pauseHolder(host, name+"a", "stream", round%2 == 0) })
			pauses.Go(func() { h.pauseHolder(host, name+"b", "session", round%2 == 1) })
			pauses.Wait()
			return
		}
	}
}

func (h *Holders) record(host *HolderHost, fault, how, outcome string, from int64) {
	h.progress.recordSuccess()
	h.mu.Lock()
	defer h.mu.Unlock()
	h.trials = append(h.trials, Trial{fault, how, host.url, h.c.hasHolderTimeout(host.agent), outcome, float64(now()-from) / 1e6, now()})
}

// acquire returns the open stream through which a lock is held, if it is granted within the wait.
func acquire(client *http.Client, url, name, how string, wait time.Duration) (*http.Response, bool) {
	path := fmt.Sprintf("/v1/locks/%s?wait=%d", name, wait.Milliseconds())
	streamPath := path
	if how == "session" {
		streamPath = "/v1/sessions"
	}
	stream, err := client.Post(url+streamPath, "", nil)
	if err != nil {
		return nil, false
	}
	for in := bufio.NewScanner(stream.Body); in.Scan(); {
		var line lockEvent
		_ = json.Unmarshal(in.Bytes(), &line)
		if line.Event == "granted" {
			return stream, true
		}
		if line.Event != "session" {
			continue
		}
		grant, err := client.Post(url+path+"&session="+line.Session, "", nil)
		if err != nil {
			break
		}
		grant.Body.Close()
		if grant.StatusCode == 200 {
			return stream, true
		}
		break
	}
	stream.Body.Close()
	return nil, false
}

// acquireAsRival acquires a lock over loopback, at an agent that the watched clients do not use.
func (h *Holders) acquireAsRival(name string, wait time.Duration) (*http.Response, bool) {
	return acquire(h.c.nodes[unwatchedAgent-1].http, api, name, "stream", wait)
}

// compete returns "passed on" if a rival gets the lock within the wait, and otherwise "kept".
func (h *Holders) compete(name string, wait time.Duration) string {
	rival, isGranted := h.acquireAsRival(name, wait)
	if !isGranted {
		return "kept"
	}
	rival.Body.Close()
	return "passed on"
}

func (h *Holders) cutHolder(host *HolderHost, name, how string) {
	stream, isGranted := acquire(host.client(nil), host.url, name, how, time.Minute)
	if !isGranted {
		h.record(host, "cut", how, "not granted", now())
		return
	}
	defer stream.Body.Close()
	time.Sleep(time.Second)
	host.setLink("down")
	defer host.setLink("up")
	from := now()
	h.record(host, "cut", how, h.compete(name, maxHolderFailover), from)
}

// cutWaiter lets a client be granted a lock while it is cut off. When its host returns, the lock has
// passed on, so the grant must not arrive.
func (h *Holders) cutWaiter(host *HolderHost, name string) {
	holder, isGranted := h.acquireAsRival(name, time.Minute)
	if !isGranted {
		h.record(host, "cut waiter", "stream", "not granted", now())
		return
	}
	stream, err := host.client(nil).Post(host.url+"/v1/locks/"+name, "", nil)
	must(err)
	defer stream.Body.Close()
	events := readLockEvents(stream)
	time.Sleep(time.Second)
	host.setLink("down")
	from := now()
	holder.Body.Close()
	time.Sleep(3 * time.Second) // The agent releases the lock two seconds after the disconnect.
	outcome := h.compete(name, maxHolderFailover)
	h.record(host, "cut waiter", "stream", outcome, from)
	host.setLink("up")
	// The kernel's next retransmission would come at most as long after as it has tried already.
	timer := time.AfterFunc(time.Duration(now()-from)*time.Microsecond, func() { stream.Body.Close() })
	defer timer.Stop()
	for line := range events {
		if line.Event == "granted" && outcome == "passed on" {
			h.record(host, "cut waiter", "stream", "granted late", from)
		}
	}
}

// pauseHolder stops reading, like a stopped process, until its buffer has been full for longer than
// the timeout. A buffer that shrinks after connecting also drops data that the window allowed.
func (h *Holders) pauseHolder(host *HolderHost, name, how string, shrinksLater bool) {
	buffer := &SmallBuffer{shrinksLater: shrinksLater}
	stream, isGranted := acquire(host.client(buffer), host.url, name, how, time.Minute)
	if !isGranted {
		h.record(host, "pause", how, "not granted", now())
		return
	}
	defer stream.Body.Close()
	from := now()
	if buffer.awaitFull(holderTimeout+5*time.Second, 2*time.Minute) {
		h.record(host, "pause", how, h.compete(name, time.Second), from)
	} else {
		h.record(host, "pause", how, "never full", from)
	}
}

// holdUnderLoss holds locks by the client rules while both directions lose packets.
func (h *Holders) holdUnderLoss(host *HolderHost, done <-chan struct{}) {
	host.losePackets(lossPercent)
	count := 4 * h.c.scale()
	if !h.c.hasHolderTimeout(host.agent) {
		count *= 3 // as many as the three other hosts together
	}
	var holders sync.WaitGroup
	for i := range count {
		holders.Go(func() {
			for round := 0; !isDone(done); round++ {
				name := fmt.Sprintf("l%d-%d-%d", host.i, i, round)
				if stream, isGranted := acquire(host.client(nil), host.url, name, "stream", time.Minute); isGranted {
					from := now()
					h.record(host, "loss", "stream", obeyHeartbeats(stream, done), from)
				}
			}
		})
	}
	holders.Wait()
}

// obeyHeartbeats holds a lock until the client rules end the hold, and returns why they did.
func obeyHeartbeats(stream *http.Response, done <-chan struct{}) string {
	defer stream.Body.Close()
	for events := readLockEvents(stream); ; {
		select {
		case line, ok := <-events:
			if !ok {
				return "disconnected"
			}
			if line.Event == "lost" {
				return "lost"
			}
		case <-time.After(heartbeatTimeout):
			return "silent"
		case <-done:
			return "kept"
		}
	}
}

func (h *Holders) finish() {}

func (h *Holders) check() []Violation {
	saveHistory(h.c, "history.jsonl", h.trials)
	var found []Violation
	for _, trial := range h.trials {
		guarantee := ""
		switch {
		case trial.Outcome == "not granted" || trial.Outcome == "never full":
			guarantee = "every trial reaches its fault"
		case trial.Outcome == "granted late":
			guarantee = "no grant arrives after its lock has passed on"
		case trial.Fault == "pause" && trial.Outcome != "kept":
			guarantee = "a paused holder keeps its lock"
		case trial.Fault == "loss" && trial.Outcome == "disconnected":
			guarantee = "a holder that receives heartbeats is not disconnected"
		case trial.Fault == "pause" || trial.Fault == "loss":
		case trial.Outcome != "passed on":
			guarantee = "the lock of a dead host passes on"
		case trial.Fault == "cut" && trial.Seconds < holderTimeout.Seconds():
			guarantee = "a lock does not pass on before the holder timeout"
		}
		if guarantee != "" {
			found = append(found, Violation{guarantee, toJSON(trial), trial.At})
		}
	}
	return found
}

func (h *Holders) counts() map[string]int {
	counts := map[string]int{}
	heldSeconds := map[string]float64{}
	for _, trial := range h.trials {
		fault := trial.Fault
		if !trial.Watched {
			fault += " without the setting"
		}
		counts[fault+": "+trial.Outcome]++
		if trial.Fault == "loss" {
			heldSeconds[fault] += trial.Seconds
		} else if trial.Outcome == "passed on" {
			counts[fault+": longest ms"] = max(counts[fault+": longest ms"], int(trial.Seconds*1000))
		}
	}
	for fault, seconds := range heldSeconds {
		counts[fault+": seconds held"] = int(seconds)
	}
	return counts
}
