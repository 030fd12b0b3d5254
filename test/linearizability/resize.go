package main

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"time"
)

// The resize scenario replaces the random faults. It doubles the ring in one movement, kills one
// joining agent while it streams, and then shrinks the ring again in one movement.

const (
	resizeNodes   = 6
	resizeTimeout = 4 * time.Minute
	// The ballast keeps the agent that will be killed streaming for some seconds, at 1 MiB/s.
	ballastRows       = 1000
	ballastValueBytes = 16_000
)

// Move is one node's part of a range movement. The parts of one movement have the same batch.
type Move struct {
	What, Stage, Batch string
}

// runResize runs the scenario. With an even seed the killed agent restarts and resumes its join.
// With an odd seed it is removed.
func (c *Cluster) runResize() error {
	first, joiners := c.nodes[0], slices.Clone(c.nodes[resizeNodes:])
	if err := c.prepareResize(); err != nil {
		return err
	}
	c.logEvent("grow", "%s join", joinNames(joiners))
	victim := joiners[c.options.seed/2%int64(len(joiners))]
	victim.extra = []string{"--stream-throughput", "1"}
	c.refreshJoinToken()
	for _, node := range joiners {
		must(c.start(node))
	}
	batch, err := first.awaitBatch(len(joiners))
	if err != nil {
		return err
	}

	time.Sleep(time.Second)
	c.kill(victim)
	victim.extra = nil
	c.logEvent("kill", "signal %s: %v", victim.name, syscall.SIGKILL)
	time.Sleep(10 * time.Second)
	if !slices.Contains(first.listMoves(), Move{"join " + victim.name, "prepare", batch}) {
		return fmt.Errorf("the movement does not wait for %s: %v", victim.name, first.listMoves())
	}
	if c.options.seed%2 == 0 {
		c.logEvent("", "start %s", victim.name)
		err = c.start(victim)
	} else {
		c.logEvent("", "remove %s", victim.name)
		victim.gone = true
		joiners = slices.DeleteFunc(joiners, func(node *Node) bool { return node == victim })
		_, err = c.cli(first, "remove", victim.name)
	}
	if err != nil {
		return err
	}
	if err := c.awaitBatchEnd(batch, resizeNodes+len(joiners)); err != nil {
		return err
	}
	if err := c.shrink(joiners); err != nil {
		return err
	}
	c.checkBallast()
	return nil
}

func (c *Cluster) prepareResize() error {
	first := c.nodes[0]
	for rows := range slices.Chunk(ballast(), 40) {
		reply := first.request("POST", api+"/v1/kv/judge?level=ALL&timeout=30000", toJSON(map[string]any{"put": rows}), time.Minute)
		if reply.status != 200 || strings.Contains(string(reply.body), `"error"`) {
			return fmt.Errorf("cannot write the ballast: %d %.300s", reply.status, reply.body)
		}
	}
	_, err := c.cli(first, "config", "set", "batchWindow", "10", "--wait")
	return err
}

func (c *Cluster) shrink(leavers []*Node) error {
	c.logEvent("shrink", "decommission %s", joinNames(leavers))
	for _, node := range leavers {
		node.mu.Lock()
		node.isLeaving = true
		node.mu.Unlock()
	}
	if _, err := c.cli(c.nodes[0], append([]string{"decommission"}, strings.Fields(joinNames(leavers))...)...); err != nil {
		return err
	}
	batch, err := c.nodes[0].awaitBatch(len(leavers))
	if err != nil {
		return err
	}
	if err := c.awaitBatchEnd(batch, resizeNodes); err != nil {
		return err
	}
	if !pollUntil(time.Minute, func() bool { return len(c.up()) == resizeNodes }) {
		return fmt.Errorf("decommissioned agents are still running, among %s", joinNames(c.up()))
	}
	return nil
}

func (n *Node) listMoves() []Move {
	var response struct{ Moves []Move }
	n.request("GET", api+"/v1/moves", "", 5*time.Second).decode(&response)
	return response.Moves
}

// awaitBatch waits for the next movement, checks that it has `size` nodes, and returns its batch.
func (n *Node) awaitBatch(size int) (string, error) {
	var moves []Move
	pollUntil(resizeTimeout, func() bool {
		moves = n.listMoves()
		return len(moves) > 0
	})
	if len(moves) != size || slices.ContainsFunc(moves, func(move Move) bool { return move.Batch == "" || move.Batch != moves[0].Batch }) {
		return "", fmt.Errorf("expected one movement of %d nodes, found %v", size, moves)
	}
	return moves[0].Batch, nil
}

// awaitBatchEnd waits until the ring has `members` members, and checks that no other movement ran.
func (c *Cluster) awaitBatchEnd(batch string, members int) error {
	first := c.nodes[0]
	var others []Move
	hasEnded := pollUntil(resizeTimeout, func() bool {
		moves := first.listMoves()
		others = append(others, slices.DeleteFunc(slices.Clone(moves), func(move Move) bool { return move.Batch == batch })...)
		var cluster clusterResponse
		return len(moves) == 0 && first.request("GET", api+"/v1/cluster", "", 5*time.Second).decode(&cluster) && cluster.Members == members
	})
	if len(others) > 0 {
		return fmt.Errorf("a second movement ran: %v", others[0])
	}
	if !hasEnded {
		return fmt.Errorf("the ring does not have %d members after %v: %v", members, resizeTimeout, first.listMoves())
	}
	c.logEvent("", "the ring has %d members", members)
	return nil
}

// ballast returns the keys and values of the rows that are written before the ring grows.
func ballast() [][2]string {
	rows := make([][2]string, ballastRows)
	for i := range rows {
		rows[i] = [2]string{fmt.Sprintf("ballast-%d", i), strings.Repeat(fmt.Sprintf("%08d", i), ballastValueBytes/8)}
	}
	return rows
}

func (c *Cluster) checkBallast() {
	forEachConcurrently(ballast(), func(row [2]string) {
		var parsed rowResponse
		pollUntil(30*time.Second, func() bool {
			return c.nodes[0].request("GET", rowURL(row[0], "QUORUM"), "", 6*time.Second).decode(&parsed)
		})
		if parsed.Value != row[1] {
			c.addViolation("no row is lost while the ring grows and shrinks", "%s", row[0])
		}
	})
}
