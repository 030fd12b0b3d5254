package main

import (
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"
)

// Each checker must detect a fault planted in a history, and accept the same history without it.

func violatedGuarantees(all []Violation) []string {
	var found []string
	for _, each := range all {
		found = append(found, each.Guarantee)
	}
	return slices.Compact(found)
}

func expect(t *testing.T, found []Violation, want ...string) {
	t.Helper()
	if got := violatedGuarantees(found); !slices.Equal(got, want) {
		t.Errorf("found %q, wanted %q", got, want)
	}
}

func testCluster(t *testing.T) *Cluster { return &Cluster{dir: t.TempDir()} }

func TestLocksDetectsOverlapsAndBadTokens(t *testing.T) {
	check := func(from int64, token int) []Violation {
		l := newLocks(testCluster(t), nil)
		l.holds = []Hold{{Name: "a", Token: 5, From: 100, Until: 200}, {Name: "a", Token: token, From: from, Until: 900}}
		return l.check()
	}
	expect(t, check(201, 6))
	expect(t, check(199, 6), "a lock has at most one holder at a time")
	expect(t, check(201, 4), "a lock's tokens never decrease")
	expect(t, check(201, 5), "a lock's tokens never repeat")
}

func TestHoldersDetectsKeptAndLostLocks(t *testing.T) {
	check := func(fault, outcome string, seconds float64) []Violation {
		return (&Holders{c: testCluster(t), trials: []Trial{{Fault: fault, Outcome: outcome, Seconds: seconds}}}).check()
	}
	expect(t, check("cut", "passed on", 8))
	expect(t, check("cut", "passed on", 3), "a lock does not pass on before the holder timeout")
	expect(t, check("cut", "kept", 20), "the lock of a dead host passes on")
	expect(t, check("cut waiter", "granted late", 13), "no grant arrives after its lock has passed on")
	expect(t, check("pause", "kept", 30))
	expect(t, check("pause", "passed on", 30), "a paused holder keeps its lock")
	expect(t, check("pause", "never full", 120), "every trial reaches its fault")
	expect(t, check("loss", "silent", 9))
	expect(t, check("loss", "disconnected", 9), "a holder that receives heartbeats is not disconnected")
}

func TestRegistersDetectsStaleReadsAndCas(t *testing.T) {
	check := func(last RegisterOp) []Violation {
		x := newRegisters(testCluster(t), nil)
		x.ops = []RegisterOp{
			{Key: "k", Kind: "put", Value: "1", Call: 1, Ret: 2, Done: "yes"},
			{Key: "k", Kind: "cas", Old: "1", Value: "2", Call: 3, Ret: 4, Done: "yes"},
			{Key: "k", Kind: "cas", Old: "2", Value: "3", Call: 5, Ret: never, Done: "open"}, last}
		return x.check()
	}
	expect(t, check(RegisterOp{Key: "k", Kind: "read", Value: "2", Index: 4, Call: 6, Ret: 7, Done: "yes"}))
	expect(t, check(RegisterOp{Key: "k", Kind: "read", Value: "3", Index: 5, Call: 6, Ret: 7, Done: "yes"}))
	expect(t, check(RegisterOp{Key: "k", Kind: "read", Value: "1", Index: 3, Call: 6, Ret: 7, Done: "yes"}), "each key is linearizable")
	expect(t, check(RegisterOp{Key: "k", Kind: "cas", Old: "1", Value: "4", Call: 6, Ret: 7, Done: "yes"}), "each key is linearizable")
}

func TestRegistersDetectsStaleBlockingQuery(t *testing.T) {
	check := func(kind string) []Violation {
		x := newRegisters(testCluster(t), nil)
		x.ops = []RegisterOp{
			{Key: "k", Kind: "put", Value: "1", Call: 1, Ret: 2, Done: "yes"},
			{Key: "k", Kind: "put", Value: "2", Call: 3, Ret: 4, Done: "yes"},
			{Key: "k", Kind: kind, Value: "1", Call: 5, Ret: 6, Done: "yes"}}
		return x.check()
	}
	expect(t, check("watch"), "blocking queries are linearizable")
	expect(t, check("read"), "each key is linearizable")
}

func TestLocksDetectsCommandOutlivingItsLock(t *testing.T) {
	l := newLocks(testCluster(t), nil)
	l.holds = []Hold{{Name: "a", Token: 5, How: "command", From: 100, Signalled: 150, Until: 200}, {Name: "a", Token: 6, From: 199, Until: 900}}
	expect(t, l.check(), "a command exits before its lock is granted again")
}

func TestRegistersDetectsTwoLeaders(t *testing.T) {
	x := newRegisters(testCluster(t), nil)
	x.terms = []Term{{"n1", "a", 1, 10}, {"n2", "b", 9, 20}}
	expect(t, x.check(), "one leader at a time while its session lasts")
}

func TestRowsDetectsNonLinearizableHistories(t *testing.T) {
	const (
		older   = "a read at QUORUM never returns an older version than an earlier read or write"
		earlier = "a read at QUORUM sees every earlier write at QUORUM"
		hidden  = "a write is ordered after all operations that completed before it"
	)
	check := func(last ...RowOp) []Violation {
		r := newRows(testCluster(t), nil)
		r.ops = append([]RowOp{
			{Kind: "put", Value: "1", Stamp: Timestamp{10, 0, "a"}, Call: 1, Ret: 2, Done: "yes"},
			{Kind: "put", Value: "2", Stamp: Timestamp{12, 0, "a"}, Call: 3, Ret: 4, Done: "yes"}}, last...)
		for i := range r.ops {
			r.ops[i].Key = "k"
		}
		return r.check()
	}
	read := func(value string, millis, call int64) RowOp {
		return RowOp{Kind: "read", Value: value, Stamp: Timestamp{millis, 0, "a"}, Call: call, Ret: call + 1, Done: "yes"}
	}
	expect(t, check(read("2", 12, 5)))
	expect(t, check(read("1", 10, 5)), older, earlier)
	expect(t, check(read("9", 13, 5)), "a read returns what was written", earlier)
	// A write without a response may or may not apply. Once its value is read, it must stay
	// visible.
	unknown := RowOp{Kind: "put", Value: "3", Call: 5, Ret: never, Done: "open"}
	expect(t, check(unknown, read("2", 12, 6), read("3", 13, 8)))
	expect(t, check(unknown, read("3", 13, 6), read("2", 14, 8)), earlier)
	nothing := RowOp{Kind: "put", Value: "3", Call: 5, Ret: never, Done: "nothing"}
	expect(t, check(nothing, read("2", 12, 6)))
	expect(t, check(nothing, read("3", 13, 6)), "a write reported as not applied is never read")
	deleted := RowOp{Kind: "delete", Stamp: Timestamp{14, 0, "a"}, Call: 5, Ret: 6, Done: "yes"}
	expect(t, check(deleted, read("", 14, 7)))
	expect(t, check(deleted, read("2", 15, 7)), earlier)
	// An acknowledged write whose timestamp is lower than that of the previous write.
	expect(t, check(RowOp{Kind: "put", Value: "3", Stamp: Timestamp{11, 0, "b"}, Call: 5, Ret: 6, Done: "yes"}, read("2", 12, 7)), hidden, earlier)
}

func TestRowsExemptsOnlyTombstonesOldEnoughToBePurged(t *testing.T) {
	const second = int64(time.Second / time.Microsecond)
	const deletedAt = 1000 * second
	open := RowOp{Kind: "delete", Call: deletedAt, Ret: never, Done: "open"}
	acknowledged := RowOp{Kind: "delete", Stamp: Timestamp{14, 0, "a"}, Call: deletedAt, Ret: deletedAt + 1, Done: "yes"}
	superseded := RowOp{Kind: "delete", Stamp: Timestamp{9, 0, "a"}, Call: 1, Ret: 2, Done: "yes"}
	// The clock is wrong for ten seconds.
	skew := func(from int64, by time.Duration) []ClockOffset {
		return []ClockOffset{{0, 0}, {deletedAt + from*second, by}, {deletedAt + (from+10)*second, 0}}
	}
	for name, each := range map[string]struct {
		write      RowOp
		ageSeconds int64
		offsets    []ClockOffset
		exemption  string
	}{
		"an old acknowledged delete":     {acknowledged, 60, nil, purgedDelete},
		"an old open delete":             {open, 60, nil, purgedOpenDelete},
		"a young acknowledged delete":    {acknowledged, 59, nil, ""},
		"a young open delete":            {open, 59, nil, ""},
		"a delete after the read":        {open, -5, skew(-10, time.Hour), ""},
		"a superseded delete":            {superseded, 60, nil, ""},
		"a delete that was not applied":  {RowOp{Kind: "delete", Call: deletedAt, Ret: never, Done: "nothing"}, 60, nil, ""},
		"an open put":                    {RowOp{Kind: "put", Value: "2", Call: deletedAt, Ret: never, Done: "open"}, 60, nil, ""},
		"a fast clock after the delete":  {open, 5, skew(1, time.Minute), purgedEarly},
		"a slow clock during the delete": {acknowledged, 5, skew(-5, -time.Minute), purgedEarly},
		"a slightly wrong clock":         {open, 5, skew(1, 2*time.Second), ""},
		"a wrong clock long before":      {open, 5, skew(-100, time.Hour), ""},
		"a wrong clock after the read":   {open, 5, skew(6, time.Hour), ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRows(testCluster(t), nil)
			r.c.nodes = []*Node{{offsets: each.offsets}}
			put := RowOp{Kind: "put", Value: "1", Stamp: Timestamp{10, 0, "a"}, Call: 3, Ret: 4, Done: "yes"}
			readAt := deletedAt + each.ageSeconds*second
			found := r.checkTimestamps("k", []RowOp{put, each.write, {Kind: "read", Call: readAt - 1, Ret: readAt, Done: "yes"}})
			want := map[string]int{}
			if each.exemption == "" {
				expect(t, found, "a read at QUORUM never returns an older version than an earlier read or write")
			} else {
				expect(t, found)
				want[each.exemption] = 1
			}
			if !maps.Equal(r.c.count, want) {
				t.Errorf("exempted %v, wanted %v", r.c.count, want)
			}
		})
	}
}

func TestFenceDetectsAcceptedLowerToken(t *testing.T) {
	check := func(last FenceOp) []Violation {
		f := newFence(testCluster(t), nil)
		f.ops = []FenceOp{
			{Row: "r", Kind: "write", Token: 4, Value: "4-1", Stamp: Timestamp{9, 0, "a"}, Call: 1, Ret: 2, Done: "yes"},
			{Row: "r", Kind: "read", Token: 5, Value: "4-1", Stamp: Timestamp{10, 0, "a"}, Call: 3, Ret: 4, Done: "yes"}, last}
		return f.check()
	}
	expect(t, check(FenceOp{Row: "r", Kind: "look", Value: "4-1", Stamp: Timestamp{10, 0, "a"}, Call: 5, Ret: 6, Done: "yes"}))
	expect(t, check(FenceOp{Row: "r", Kind: "write", Token: 4, Value: "4-2", Call: 5, Ret: 6, Done: "guarded"}))
	expect(t, check(FenceOp{Row: "r", Kind: "write", Token: 4, Value: "4-2", Call: 5, Ret: 6, Done: "yes"}), "a request with a lower token is rejected")
	expect(t, check(FenceOp{Row: "r", Kind: "look", Value: "4-1", Stamp: Timestamp{8, 0, "b"}, Call: 5, Ret: 6, Done: "yes"}))
	expect(t, check(FenceOp{Row: "r", Kind: "look", Value: "4-2", Stamp: Timestamp{11, 0, "a"}, Call: 5, Ret: 6, Done: "yes"}), "no write with a lower token becomes visible")
}

func TestFenceDetectsStaleRead(t *testing.T) {
	check := func(value string) []Violation {
		f := newFence(testCluster(t), nil)
		f.ops = []FenceOp{
			{Row: "r", Kind: "write", Token: 4, Value: "4-1", Stamp: Timestamp{9, 0, "a"}, Call: 1, Ret: 2, Done: "yes"},
			{Row: "r", Kind: "write", Token: 4, Value: "4-2", Stamp: Timestamp{10, 0, "a"}, Call: 3, Ret: 4, Done: "yes"},
			{Row: "r", Kind: "look", Value: value, Stamp: Timestamp{11, 0, "a"}, Call: 5, Ret: 6, Done: "yes"}}
		return f.check()
	}
	expect(t, check("4-2"))
	expect(t, check("4-1"), "a read of a fenced row never returns an older version")
}

func TestShardsDetectsResponseFromFormerOwner(t *testing.T) {
	check := func(token, count int) []Violation {
		s := newShards(testCluster(t), nil)
		s.ops = []ShardOp{{Node: "n1", Part: 1, Token: 5, Count: 1, Begun: 10}, {Node: "n2", Part: 1, Token: token, Count: count, Begun: 20}}
		return s.check()
	}
	expect(t, check(6, 1))
	expect(t, check(4, 1), "a former owner handles no new requests")
	expect(t, check(5, 1), "only one owner responds under each token")
}

func TestShardsExemptsOnlyPausedOwners(t *testing.T) {
	check := func(pauseEntry string) []Violation {
		c := testCluster(t)
		log := `{"at":1000000,"node":"n1","what":"start","part":1,"token":3}
{"at":5000000,"node":"n1","what":"signal","part":1,"token":3}
` + pauseEntry + `
{"at":6000000,"node":"n1","what":"start","part":1,"token":4}
`
		must(os.WriteFile(filepath.Join(c.dir, "n1.share"), []byte(log), 0o600))
		return newShards(c, nil).check()
	}
	expect(t, check(`{"at":5000100,"node":"n1","what":"stood","from":3600000}`))
	expect(t, check(`{"at":2000100,"node":"n1","what":"stood","from":600000}`), "the old owner finishes before the new owner starts")
}

func TestDurabilityDetectsLostWritesWhereLevelsOverlap(t *testing.T) {
	check := func(writeLevel, readLevel string, readDatacenter int, value string) []Violation {
		d := newDurability(testCluster(t), nil)
		d.reads = []DurableRead{{Write: DurableWrite{"k", writeLevel, 1}, Level: readLevel, Datacenter: readDatacenter, Value: value}}
		return d.check()
	}
	const local, each = "LOCAL_QUORUM", "EACH_QUORUM"
	expect(t, check(local, local, 1, "k"))
	expect(t, check(local, local, 2, ""))
	expect(t, check(local, local, 2, "other"), "no write acknowledged at LOCAL_QUORUM is lost")
	expect(t, check(local, local, 1, ""), "no write acknowledged at LOCAL_QUORUM is lost")
	expect(t, check(local, each, 2, ""), "no write acknowledged at LOCAL_QUORUM is lost")
	expect(t, check(each, local, 2, ""), "no write acknowledged at EACH_QUORUM is lost")
}

func TestRewritesDetectsStaleAndReturnedRows(t *testing.T) {
	check := func(last, read string) []Violation {
		w := Rewrites{c: testCluster(t), reads: []RewriteRead{{Row: SettledRow{"k", last}, Version: read}}}
		return w.check()
	}
	const guarantee = "a read at QUORUM finds the last version of a rewritten row"
	expect(t, check("v20", "v20"))
	expect(t, check("", ""))
	expect(t, check("v20", "v4"), guarantee)
	expect(t, check("v20", ""), guarantee)
	expect(t, check("", "v4"), guarantee)
}

func TestRowsDetectsAnImportThatKeepsTheOldValue(t *testing.T) {
	old, imported := Timestamp{Millis: 9}, Timestamp{Millis: 10}
	check := func(done, value string, stamp Timestamp) []Violation {
		r := newRows(testCluster(t), nil)
		ret := map[string]int64{"yes": 4, "open": never}[done]
		r.ops = []RowOp{
			{Key: "i", Kind: "put", Value: "old", Stamp: old, Call: 1, Ret: 2, Done: "yes"},
			{Key: "i", Kind: "put", Via: "import", Value: "new", Call: 3, Ret: ret, Done: done},
			{Key: "i", Kind: "read", Value: value, Stamp: stamp, Call: 5, Ret: 6, Done: "yes"}}
		return r.check()
	}
	expect(t, check("yes", "new", imported))
	expect(t, check("open", "old", old))
	expect(t, check("yes", "old", old), "a read at QUORUM sees every earlier write at QUORUM")
}
