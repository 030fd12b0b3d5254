package main

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"
)

// The faults that apply only to a cluster in several datacenters (docs/datacenters.md).
var datacenterFaults = []string{"outage", "link", "partial"}

const (
	replicasPerDatacenter = 3
	// failoverTimeout is twice the benchmark's target, because the judge also runs on busy machines.
	failoverTimeout = 30 * time.Second
)

// checkDatacenters exits with an explanation if the datacenters cannot be built as requested.
// nodes is the value of --nodes.
func (h Hosts) checkDatacenters(nodes int) {
	if h.datacenters < 1 || h.datacenters > 3 || h.rttMillis < 20 {
		exitWithUsageError("--datacenters must be 1 to 3, and --rtt at least 20")
	}
	if nodes != 0 && nodes < replicasPerDatacenter*h.datacenters {
		exitWithUsageError("each datacenter needs at least three agents")
	}
	if err := runCommand("", "", "sh", h.linkScript, "check"); err != nil {
		exitWithUsageError(err.Error())
	}
}

// replicationJSON returns the replication of the judge's keyspace, as the API takes it.
func (h Hosts) replicationJSON(replicas int) string {
	factors := map[string]int{}
	for dc := 1; dc <= h.datacenters; dc++ {
		factors[fmt.Sprintf("dc%d", dc)] = replicas
	}
	return toJSON(factors)
}

// inDatacenter returns those of the nodes that are in the datacenter.
func inDatacenter(nodes []*Node, dc int) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(node *Node) bool { return node.dc != dc })
}

// outsideDatacenter returns those of the nodes that are in another datacenter.
func outsideDatacenter(nodes []*Node, dc int) []*Node {
	return slices.DeleteFunc(slices.Clone(nodes), func(node *Node) bool { return node.dc == dc })
}

// linksBetween returns the (receiver, sender) pairs of all links between two groups of hosts.
func linksBetween(left, right []*Node) [][2]int {
	var pairs [][2]int
	for _, a := range left {
		for _, b := range right {
			pairs = append(pairs, [2]int{a.i, b.i}, [2]int{b.i, a.i})
		}
	}
	return pairs
}

func (n *Nemesis) pickDatacenter() int { return 1 + n.rng.Intn(n.c.datacenters) }

// loseDatacenter cuts a datacenter off and kills its agents, so that no closed connection reveals
// the loss. If the cluster was healthy, it checks that the other datacenters keep working.
func loseDatacenter(n *Nemesis) func() {
	dc := n.pickDatacenter()
	mustSurvive := n.canSurviveDatacenterLoss()
	victims, survivors := inDatacenter(n.c.up(), dc), outsideDatacenter(n.c.up(), dc)
	reconnect := n.blockLinks("outage", fmt.Sprintf("dc%d is lost", dc),
		linksBetween(inDatacenter(n.c.nodes, dc), outsideDatacenter(n.c.nodes, dc)))
	for _, node := range victims {
		n.c.kill(node)
	}
	if mustSurvive {
		n.c.checkFailover(survivors[n.rng.Intn(len(survivors))], dc)
	} else {
		n.c.exempt("failover is guaranteed only for a healthy ring at level 5 in three datacenters")
	}
	return func() {
		reconnect()
		for _, node := range victims {
			_ = n.c.start(node)
		}
	}
}

// canSurviveDatacenterLoss waits for earlier faults to wear off, and reports whether they did.
func (n *Nemesis) canSurviveDatacenterLoss() bool {
	c := n.c
	if c.datacenters < 3 || c.awaitReady(c.up(), time.Minute) != nil {
		return false
	}
	return pollUntil(time.Minute, func() bool {
		return len(n.changing) == 0 && c.awaitSettled(time.Second) == nil && c.up()[0].doAllLockVotersRespond()
	})
}

func (n *Node) doAllLockVotersRespond() bool {
	type voter struct{ Answers bool }
	var lock struct{ Voters []voter }
	return n.request("GET", api+"/v1/locks/probe", "", 5*time.Second).decode(&lock) &&
		!slices.Contains(lock.Voters, voter{Answers: false})
}

// checkFailover checks that the node can get a lock, change the ring and write rows again.
func (c *Cluster) checkFailover(node *Node, lostDatacenter int) {
	lostAt := time.Now()
	id := fmt.Sprintf("failover-%d", now())
	checks := map[string]func() bool{
		"locks": func() bool {
			_, err := c.cli(node, "lock", id, "--wait", "10", "--", "true")
			return err == nil
		},
		"ring changes": func() bool { return node.configure("app.failover", id, 10*time.Second) },
	}
	if c.hasRows() && !slices.Contains(c.options.faults, "alter") {
		checks["QUORUM writes"] = func() bool {
			return node.request("PUT", api+"/v1/kv/judge/"+id, id, 6*time.Second).status == 200
		}
	}
	var running sync.WaitGroup
	for what, works := range checks {
		running.Go(func() {
			if pollUntil(failoverTimeout, works) {
				c.logEvent("", "%s work on %s after %.1f s", what, node.name, time.Since(lostAt).Seconds())
				return
			}
			c.addViolation(what+" survive the loss of one of three datacenters",
				"%s, %v after the loss of dc%d", node.name, failoverTimeout, lostDatacenter)
		})
	}
	running.Wait()
}

// configure changes a cluster setting, and reports whether the node applied it in time. The value
// must be new, and must not occur in any other setting.
func (n *Node) configure(name, value string, within time.Duration) bool {
	body := toJSON(map[string]string{"kind": "configure", "name": name, "value": value})
	n.request("POST", api+"/v1/changes", body, 5*time.Second)
	return pollUntil(within, func() bool {
		return strings.Contains(string(n.request("GET", api+"/v1/config", "", 2*time.Second).body), toJSON(value))
	})
}

// cutDatacenterLink cuts a datacenter off from all others, or from only one of them.
func cutDatacenterLink(n *Nemesis) func() {
	dc := n.pickDatacenter()
	others, what := outsideDatacenter(n.c.nodes, dc), fmt.Sprintf("dc%d is cut off", dc)
	if n.rng.Intn(2) == 0 {
		other := dc%n.c.datacenters + 1
		others, what = inDatacenter(n.c.nodes, other), fmt.Sprintf("the link between dc%d and dc%d is cut", dc, other)
	}
	return n.blockLinks("link", what, linksBetween(inDatacenter(n.c.nodes, dc), others))
}

// partitionPartially cuts a host off from some others, which it can still reach through the rest.
func partitionPartially(n *Nemesis) func() {
	hosts := slices.Clone(n.c.nodes[:n.c.options.nodes])
	n.rng.Shuffle(len(hosts), func(i, j int) { hosts[i], hosts[j] = hosts[j], hosts[i] })
	host, unreachable := hosts[0], hosts[1:2+n.rng.Intn(len(hosts)/2)]
	if n.rng.Intn(2) == 0 {
		unreachable = inDatacenter(hosts, host.dc%n.c.datacenters+1)
	}
	what := fmt.Sprintf("%s cannot reach %s directly", host.name, joinNames(unreachable))
	return n.blockLinks("partial", what, linksBetween(hosts[:1], unreachable))
}

// pollUntil reports whether the condition became true within the given time.
func pollUntil(within time.Duration, condition func() bool) bool {
	for end := time.Now().Add(within); !condition(); time.Sleep(200 * time.Millisecond) {
		if time.Now().After(end) {
			return false
		}
	}
	return true
}
