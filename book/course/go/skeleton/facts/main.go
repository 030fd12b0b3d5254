// Facts gossips node metadata: versioned key-value pairs that only their owner changes. Rumors
// spread updates, and anti-entropy delivers those that the rumors missed.
package main

import (
	"math/rand/v2"

	"mine/part"
)

func main() { part.Serve(NewFacts) }

type name struct{ owner, key string }

type fact struct {
	version int
	value   string
}

type Facts struct {
	part.Base
	self   string
	peers  []string
	random *rand.Rand
	// known is a map, whose iteration order is random. Sort its keys before use.
	known  map[name]fact
	wakeAt part.Millis
}

func NewFacts(start part.Start) *Facts {
	return &Facts{
		self:   start.Self,
		peers:  start.Peers,
		random: start.Random,
		known:  map[name]fact{},
		wakeAt: start.Now + 1000*start.Random.Float64(),
	}
}

func (f *Facts) WakeAt() part.Millis { return f.wakeAt }

// Meet is for chapter 20, which adds to the peers.
func (f *Facts) Meet(peer string, _ part.Millis) { f.peers = append(f.peers, peer) }

// Command sets a fact of this node: publish KEY VALUE.
func (f *Facts) Command(out *part.Out, words []string, now part.Millis) {
	// 1. Apply the fact like an update from another node, and send it to every peer.
	//    part.Escape escapes spaces and slashes, and part.Unescape undoes it.
}

func (f *Facts) Due(out *part.Out, now part.Millis) {
	f.wakeAt = now + 1000
	// One round. The first version does nothing here. For a hash, see hash/fnv.
}

func (f *Facts) Receive(out *part.Out, from string, words []string, now part.Millis) {
	// 2. Store the fact, and emit it: out.Tell(part.Fact{Of: of, Key: key, Value: value}).
}
