package main

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"time"

	"golang.org/x/sys/unix"
)

// Each agent has its own network namespace, and so does the bridge that connects them, so the
// machine's network is never changed. Clients open their sockets inside the target agent's
// namespace and reach it over loopback, like applications on the same host.

// inNamespace runs f on a thread in the network namespace ns. Sockets and processes that f creates
// stay in that namespace.
func inNamespace(ns string, f func() error) error {
	runtime.LockOSThread()
	own, err := os.Open("/proc/thread-self/ns/net")
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer own.Close()
	there, err := os.Open("/run/netns/" + ns)
	if err != nil {
		runtime.UnlockOSThread()
		return err
	}
	defer there.Close()
	if err := unix.Setns(int(there.Fd()), unix.CLONE_NEWNET); err != nil {
		runtime.UnlockOSThread()
		return err
	}
	result := f()
	if err := unix.Setns(int(own.Fd()), unix.CLONE_NEWNET); err != nil {
		return err // The thread stays locked, so it exits with its goroutine.
	}
	runtime.UnlockOSThread()
	return result
}

func runCommand(ns, input string, args ...string) error {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdin = strings.NewReader(input)
	var out strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &out
	run := cmd.Run
	var err error
	if ns == "" {
		err = run()
	} else {
		err = inNamespace(ns, run)
	}
	if err != nil {
		return fmt.Errorf("%s: %w: %s", strings.Join(args, " "), err, out.String())
	}
	return nil
}

func must(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "judge:", err)
		panic(err)
	}
}

// Hosts is the virtual network of one run. The subnet is an address prefix such as "10.77.0.".
// Hosts are assigned to the datacenters in turn.
type Hosts struct {
	subnet      string
	datacenters int
	rttMillis   int    // the round trip between two datacenters
	linkScript  string // the path of delay-link.sh
}

const bridge = "bridge"

func (h Hosts) ns(i int) string { return fmt.Sprintf("n%d", i) }
func (h Hosts) ip(i int) string { return fmt.Sprintf("%s%d", h.subnet, i) }
func (h Hosts) dc(i int) int    { return (i-1)%h.datacenters + 1 }

// bridgeOf returns the bridge of host i: that of its datacenter, if there are several.
func (h Hosts) bridgeOf(i int) string {
	if h.datacenters == 1 {
		return "core"
	}
	return fmt.Sprintf("edge%d", h.dc(i))
}

func (h Hosts) createNetwork(count int) {
	must(runCommand("", "", "ip", "netns", "add", bridge))
	must(runCommand(bridge, "", "ip", "link", "add", "core", "type", "bridge"))
	must(runCommand(bridge, "", "ip", "link", "set", "core", "up"))
	if h.datacenters > 1 {
		for dc := 1; dc <= h.datacenters; dc++ {
			must(runCommand(bridge, "", "sh", h.linkScript, fmt.Sprint(dc), fmt.Sprint(h.rttMillis)))
		}
	}
	for i := 1; i <= count; i++ {
		h.addHost(i)
	}
}

func (h Hosts) addHost(i int) {
	ns, port := h.ns(i), fmt.Sprintf("p%d", i)
	must(runCommand("", "", "ip", "netns", "add", ns))
	must(runCommand(bridge, "", "ip", "link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", ns))
	must(runCommand(bridge, "", "ip", "link", "set", port, "master", h.bridgeOf(i), "up"))
	must(runCommand(ns, "", "ip", "link", "set", "lo", "up"))
	must(runCommand(ns, "", "ip", "addr", "add", h.ip(i)+"/24", "dev", "eth0"))
	must(runCommand(ns, "", "ip", "link", "set", "eth0", "up"))
	must(runCommand(ns, "table inet judge { chain in { type filter hook input priority 0; policy accept; }\n}\n", "nft", "-f", "-"))
}

// replaceHost gives a host's address to a new host. Processes on the old host keep running, but are
// cut off from the network.
func (h Hosts) replaceHost(i int) {
	port := fmt.Sprintf("p%d", i)
	must(runCommand(bridge, "", "ip", "link", "set", port, "nomaster", "down"))
	must(runCommand(bridge, "", "ip", "link", "set", port, "name", fmt.Sprintf("old%d", now()%1e9)))
	must(runCommand("", "", "ip", "netns", "delete", h.ns(i)))
	h.addHost(i)
}

// filter makes host i drop all packets from the blocked hosts, and `loss` percent of the rest.
func (h Hosts) filter(i int, blocked map[int]bool, loss int) error {
	rules := "flush chain inet judge in\n"
	for j := range blocked {
		rules += fmt.Sprintf("add rule inet judge in ip saddr %s drop\n", h.ip(j))
	}
	if loss > 0 {
		rules += fmt.Sprintf("add rule inet judge in iifname \"eth0\" numgen random mod 100 < %d drop\n", loss)
	}
	return runCommand(h.ns(i), rules, "nft", "-f", "-")
}

// client returns an HTTP client that connects from inside host i's namespace.
func (h Hosts) client(i int) *http.Client {
	ns := h.ns(i)
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		var conn net.Conn
		err := inNamespace(ns, func() (err error) {
			dialer := net.Dialer{Timeout: 3 * time.Second}
			conn, err = dialer.DialContext(ctx, network, address)
			return err
		})
		return conn, err
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, MaxIdleConnsPerHost: 8, IdleConnTimeout: 20 * time.Second}}
}

// now returns the machine's monotonic clock in microseconds. All processes share this clock.
func now() int64 {
	var at unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_MONOTONIC, &at)
	return at.Nano() / 1000
}
