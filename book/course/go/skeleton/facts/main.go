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
	// 1. Increment its version, and apply it like an update from another node.
}

func (f *Facts) Due(out *part.Out, now part.Millis) {
	f.wakeAt = now + 1000
	// 2. If there are rumors, send them to one random peer.
	//    part.Escape escapes spaces and slashes, and part.Unescape undoes it.
	// 4. In every third round, also send a digest of all facts: see hash/fnv.
}

func (f *Facts) Receive(out *part.Out, from string, words []string, now part.Millis) {
	// 3. Apply newer facts, and emit each: out.Tell(part.Fact{Of: of, Key: key, Value: value}).
	//    Reply with this node's rumors.
	// 5. If a digest differs, reply with a list of versions. Given such a list, send the facts that
	//    are newer here.
}
