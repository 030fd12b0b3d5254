package main

import (
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"
)

// These clients of the rows workload send many writes to one agent at once, which the agent then
// batches. Independent clients almost never fill a batch. All their operations join the history of
// the other clients, and are checked with it.

const (
	burstOperations = 24
	burstKeys       = 8
	importKeys      = 10
	// The mean pause of each of these clients, which the rate limit does not apply to.
	burstPause = 2 * time.Second
)

// burstClients returns one step of each client.
func (r *Rows) burstClients() []func(*rand.Rand) {
	return []func(*rand.Rand){r.burstOverHTTP, r.burstThroughNodeClient, r.newImporter()}
}

func runWithPauses(step func(*rand.Rand), rng *rand.Rand, done <-chan struct{}) {
	for !isDone(done) {
		step(rng)
		sleepUnlessDone(done, time.Duration(rng.Int63n(int64(2*burstPause))))
	}
}

// planBurst draws operations on keys that all bursts share for a while.
func (r *Rows) planBurst(rng *rand.Rand, node *Node) []RowOp {
	ops := make([]RowOp, burstOperations)
	for i := range ops {
		key := fmt.Sprintf("b%d-%d", r.period(), rng.Intn(burstKeys))
		kind := []string{"put", "put", "put", "put", "delete", "read", "read", "read"}[rng.Intn(8)]
		ops[i] = RowOp{Node: node.name, Key: key, Kind: kind}
	}
	return ops
}

func (r *Rows) burstOverHTTP(rng *rand.Rand) {
	node := pickNode(r.c, rng)
	var requests sync.WaitGroup
	ops := r.planBurst(rng, node)
	for _, op := range ops {
		requests.Go(func() {
			if op.Kind == "read" {
				r.read(node, op.Key, "QUORUM")
			} else {
				r.write(node, op.Key, op.Kind)
			}
		})
	}
	requests.Wait()
	r.readBack(ops, pickNode(r.c, rng))
}

// clientResult is what burst.mjs reports for one operation. Code is empty if it succeeded.
type clientResult struct {
	Value, Stamp, Code string
	Call, Ret          int64
}

func (r *Rows) burstThroughNodeClient(rng *rand.Rand) {
	node, o := pickNode(r.c, rng), r.c.options
	ops := r.planBurst(rng, node)
	for i := range ops {
		if ops[i].Kind == "put" {
			ops[i].Value = r.newValue()
		}
	}
	client := filepath.Join(filepath.Dir(o.murmur), "client/index.js")
	cmd := exec.Command("node", o.burst, client, strings.TrimPrefix(api, "http://"), toJSON(ops))
	cmd.Env = append(os.Environ(), "HOME="+node.dir)
	var out, problems strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &problems
	err := inNamespace(r.c.ns(node.i), cmd.Run)
	var results []clientResult
	if err != nil || json.Unmarshal([]byte(out.String()), &results) != nil || len(results) != len(ops) {
		r.c.addViolation("the Node client returns a result or a ClientError", "%v %s", err, problems.String())
		return
	}
	for i, result := range results {
		r.addClientResult(ops[i], result)
	}
	r.readBack(ops, pickNode(r.c, rng))
}

func (r *Rows) addClientResult(op RowOp, result clientResult) {
	op.Via, op.Call, op.Why = "client", result.Call, result.Code
	switch {
	case result.Code == "":
		op.Done, op.Ret, op.Value, op.Stamp = "yes", result.Ret, result.Value, parseTimestamp(result.Stamp)
		r.progress.recordSuccess()
	case op.Kind == "read":
		return
	case result.Code == "kv.unavailable":
		op.Done, op.Ret = "nothing", never
	default:
		op.Done, op.Ret = "open", never
	}
	r.add(op, "")
}

// newImporter returns a step that overwrites rows with `murmur kv import`. It wrote those rows in
// its previous step, so that faults can come between. An import may write a row twice, so nothing
// else writes that row during or after it.
func (r *Rows) newImporter() func(*rand.Rand) {
	round := 0
	var keys []string
	return func(rng *rand.Rand) {
		if len(keys) > 0 {
			r.readBack(r.importRows(pickNode(r.c, rng), keys), pickNode(r.c, rng))
		}
		round++
		keys = nil
		node := pickNode(r.c, rng)
		for i := range importKeys {
			key := fmt.Sprintf("i%d-%d", round, i)
			if r.write(node, key, "put").Done != "yes" {
				break
			}
			keys = append(keys, key)
		}
	}
}

func (r *Rows) importRows(node *Node, keys []string) []RowOp {
	var lines strings.Builder
	ops := make([]RowOp, len(keys))
	for i, key := range keys {
		ops[i] = RowOp{Node: node.name, Key: key, Kind: "put", Via: "import", Value: r.newValue(), Call: now()}
		fmt.Fprintf(&lines, "%s,%s\n", key, ops[i].Value)
	}
	file := filepath.Join(r.c.dir, "import.csv")
	must(os.WriteFile(file, []byte(lines.String()), 0o644))
	// The exit code is 1 if a row failed. The summary then names it.
	out, _ := r.c.cli(node, "kv", "import", "judge", file, "--no-header", "--json")
	ret := now()
	type failedRow struct{ Key string }
	var summary struct{ Failed []failedRow }
	hasSummary := json.Unmarshal([]byte(out), &summary) == nil && summary.Failed != nil
	for _, op := range ops {
		op.Done, op.Ret = "open", never
		if hasSummary && !slices.Contains(summary.Failed, failedRow{op.Key}) {
			op.Done, op.Ret = "yes", ret
		}
		r.add(op, "")
	}
	return ops
}

// readBack reads the keys of finished operations, before later writes can hide a wrong value.
func (r *Rows) readBack(ops []RowOp, node *Node) {
	keys := map[string]bool{}
	for _, op := range ops {
		keys[op.Key] = true
	}
	forEachConcurrently(sortedKeys(keys), func(key string) { r.read(node, key, "QUORUM") })
}
