// Package part is what the reader is given: a part of a node, and the lines by which the course runs it.
//
// Standard output belongs to these lines. To see a value, use log.Println.
package part

import (
	"cmp"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
)

// Millis is a time of the simulator, or a span of it. It has fractions.
type Millis = float64

// Never is the deadline of a part that has nothing to wait for.
var Never = math.Inf(1)

// Start is what a part knows at the start of a process.
type Start struct {
	Self string
	// Peers are whom to join by: all the others, or a few seeds.
	Peers []string
	// Random is seeded: the same seed gives the same run. The functions of package rand would not.
	Random *rand.Rand
	Now    Millis
	// Disk has what Save kept in an earlier life.
	Disk map[string]string
}

// A Part receives its own messages and has one deadline. It never waits, and starts no goroutine.
type Part interface {
	// WakeAt says when Due is to be called: 0 is at once.
	WakeAt() Millis
	// Due is called when the deadline has passed. Set a new one, or the part is due again at once.
	Due(out *Out, now Millis)
	// Receive is given a message of the same part of another node.
	Receive(out *Out, from string, words []string, now Millis)
	// Command is given what a client or an operator wants.
	Command(out *Out, words []string, now Millis)
	// Saved is called once a key is on the disk, and never if the process ends before.
	Saved(out *Out, key string, now Millis)
	// Meet is given one more peer: chapter 20.
	Meet(peer string, now Millis)
}

// Base ignores what most parts have no use for. Embed it.
type Base struct{}

func (Base) Command(*Out, []string, Millis) {}
func (Base) Saved(*Out, string, Millis)     {}
func (Base) Meet(string, Millis)            {}

// Event is what a node emits: an Up, a Down, a Fact or an Answer.
// The checks look at this and at what it sends, never inside.
type Event interface{ words() []string }

type (
	// Up says that a member is believed to live.
	Up struct{ Peer string }
	// Down says that a member is believed to be dead.
	Down struct{ Peer string }
	// Fact says that what a node published is known here.
	Fact struct{ Of, Key, Value string }
	// Answer is for an operator.
	Answer struct{ Text string }
)

// Out gathers what a part does in one step. It happens when the step is over.
type Out struct {
	lines  [][]string
	events []Event
}

// Send sends to the same part of another node. The message may be lost, repeated or overtaken.
func (o *Out) Send(to string, words ...string) {
	o.lines = append(o.lines, append([]string{"send", to}, words...))
}

// Save writes to the disk, which takes a while: see Part.Saved.
func (o *Out) Save(key, text string) {
	o.lines = append(o.lines, []string{"save", key, text})
}

// Tell emits an event.
func (o *Out) Tell(event Event) {
	o.events = append(o.events, event)
}

// TakeEvents removes and returns the events of this step, so that a module can filter those of its inner module.
func (o *Out) TakeEvents() []Event {
	events := o.events
	o.events = nil
	return events
}

// Keys returns the keys of a map in order. A range over the map itself has another order in every run.
func Keys[K cmp.Ordered, V any](m map[K]V) []K {
	return slices.Sorted(maps.Keys(m))
}
