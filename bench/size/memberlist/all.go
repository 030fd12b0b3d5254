package main

// Runs a whole memberlist cluster in one process, to measure how long all members take to learn of
// a failure. It uses the virtual time of testing/synctest, so machine load does not affect results.

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"runtime"
	"runtime/debug"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

// The one-way latency of a datagram.
const delay = 500 * time.Microsecond

type cluster struct {
	members []*memberlist.Memberlist
	// The transport of each running member, by address.
	transports sync.Map
	sync.Mutex
	// When each member first declared a node dead, by the dead node's name and the observer's
	// index.
	known map[string]map[int]time.Time
}

type transport struct {
	*cluster
	index   int
	inbox   chan *memberlist.Packet
	streams chan net.Conn
}

func (w *transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return net.ParseIP(memberHost(w.index)).To4(), port, nil
}
func (w *transport) PacketCh() <-chan *memberlist.Packet { return w.inbox }
func (w *transport) StreamCh() <-chan net.Conn           { return w.streams }
func (w *transport) Shutdown() error {
	w.transports.Delete(memberAddress(w.index))
	return nil
}

func (w *transport) WriteTo(content []byte, to string) (time.Time, error) {
	packet := &memberlist.Packet{
		Buf:       slices.Clone(content),
		From:      &net.UDPAddr{IP: net.ParseIP(memberHost(w.index)), Port: port},
		Timestamp: time.Now().Add(delay),
	}
	time.AfterFunc(delay, func() {
		if there, runs := w.transports.Load(to); runs {
			there.(*transport).inbox <- packet
		}
	})
	return time.Now(), nil
}

func (w *transport) DialTimeout(to string, _ time.Duration) (net.Conn, error) {
	there, runs := w.transports.Load(to)
	if !runs {
		return nil, errors.New("refused")
	}
	near, far := net.Pipe()
	there.(*transport).streams <- far
	return near, nil
}

func (w *transport) NotifyJoin(*memberlist.Node)   {}
func (w *transport) NotifyUpdate(*memberlist.Node) {}
func (w *transport) NotifyLeave(node *memberlist.Node) {
	w.Lock()
	defer w.Unlock()
	if known := w.known[node.Name]; known != nil && known[w.index].IsZero() {
		known[w.index] = time.Now()
	}
}

func (c *cluster) start(index int) {
	w := &transport{c, index, make(chan *memberlist.Packet, 256), make(chan net.Conn, 256)}
	config := newConfig(memberName(index))
	config.Transport, config.Events = w, w
	c.transports.Store(memberAddress(index), w)
	c.members[index] = must(memberlist.Create(config))
}

// startConverged starts a cluster in which all members already know each other: each joins a fake
// seed that sends the full member table. Starts are spread over a second to desynchronize timers.
func startConverged(count int) *cluster {
	c := &cluster{members: make([]*memberlist.Memberlist, count), known: map[string]map[int]time.Time{}}
	values := []any{fields{"Nodes": count}}
	for index := range count {
		values = append(values, newMemberState(index))
	}
	fullState, seed := message(table, values...), &transport{streams: make(chan net.Conn)}
	c.transports.Store(memberAddress(count), seed)
	go func() {
		for connection := range seed.streams {
			go io.Copy(io.Discard, connection)
			must(connection.Write(fullState))
		}
	}()
	for index := range count {
		c.start(index)
		time.Sleep(time.Second / time.Duration(count))
	}
	for _, member := range c.members {
		must(member.Join([]string{memberAddress(count)}))
		dropBroadcasts(member)
	}
	return c
}

// kill stops a member without a leave message. It returns the seconds until all other members know,
// ignoring those that restart or were killed.
func (c *cluster) kill(index int) float64 {
	from, known := time.Now(), map[int]time.Time{}
	c.Lock()
	c.known[memberName(index)] = known
	c.Unlock()
	check(c.members[index].Shutdown())
	for {
		time.Sleep(100 * time.Millisecond)
		last, waiting := from, 0
		c.Lock()
		for other := range c.members {
			if other%10 == 5 || c.known[memberName(other)] != nil {
				continue
			} else if known[other].IsZero() {
				waiting++
			} else if known[other].After(last) {
				last = known[other]
			}
		}
		c.Unlock()
		if waiting == 0 {
			return last.Sub(from).Seconds()
		}
	}
}

func (c *cluster) restartTenth() {
	count := len(c.members) / 10
	for i := range count {
		index := i*10 + 5
		time.AfterFunc(restartWindow*time.Duration(i)/time.Duration(count), func() {
			back := time.After(downtime)
			_ = c.members[index].Leave(downtime / 2) // Members that miss the leave message find out by probing.
			check(c.members[index].Shutdown())
			<-back
			c.start(index)
			must(c.members[index].Join([]string{memberAddress(0)}))
		})
	}
}

// measureDetection kills five members (at most a tenth), a second apart, and prints the detection
// times.
func (c *cluster) measureDetection() {
	times := make([]float64, min(5, len(c.members)/10))
	var all sync.WaitGroup
	for i := range times {
		all.Go(func() { times[i] = c.kill(10*i + 7) })
		time.Sleep(time.Second)
	}
	all.Wait()
	slices.Sort(times)
	fmt.Printf("all know of a death after %.2f (%.2f-%.2f, %d) s\n", times[len(times)/2], times[0], times[len(times)-1], len(times))
}

// runInVirtualTime wraps the simulation in a test, because synctest is available only to tests.
func runInVirtualTime(count int, isRestarting bool) {
	// memberlist allocates 64 KiB per compressed packet, so with default settings GC dominates the
	// run.
	runtime.GOMAXPROCS(1)
	debug.SetGCPercent(-1)
	debug.SetMemoryLimit(int64(count)<<20 + 32<<20)
	simulate := func(*testing.T) {
		c := startConverged(count)
		if isRestarting {
			c.restartTenth()
		}
		time.Sleep(downtime)
		c.measureDetection()
		os.Exit(0)
	}
	os.Args = os.Args[:1]
	test := testing.InternalTest{Name: "all", F: func(t *testing.T) { synctest.Test(t, simulate) }}
	testing.Main(func(string, string) (bool, error) { return true, nil }, []testing.InternalTest{test}, nil, nil)
}
