// Swim is the SWIM failure detector (Das, Gupta and Motivala, 2002): direct and indirect probes,
// suspicion with refutation, and updates piggybacked on the probes.
package main

import (
	"strconv"

	"mine/part"
)

func main() { part.Serve(NewSwim) }

type Swim struct {
	part.Base
	// Keep each member's state.
	// If that is a map, range over part.Keys of it: its iteration order is random.
	next             part.Millis
	relayAt          part.Millis
	suspicionTimeout part.Millis
}

func NewSwim(start part.Start) *Swim {
	return &Swim{next: start.Now + 1000*start.Random.Float64(), relayAt: part.Never, suspicionTimeout: 5000}
}

func (s *Swim) WakeAt() part.Millis { return min(s.next, s.relayAt) }

// Command handles `timeout MS`, which sets the suspicion timeout. Chapter 19 uses it.
func (s *Swim) Command(_ *part.Out, words []string, _ part.Millis) {
	if len(words) == 2 && words[0] == "timeout" {
		if timeout, err := strconv.ParseFloat(words[1], 64); err == nil {
			s.suspicionTimeout = timeout
		}
	}
}

func (s *Swim) Receive(out *part.Out, from string, words []string, now part.Millis) {
	// 2. Answer a ping with an ack.
	// 4. An ack ends the probe of its sender, and shows that this member is up.
}

func (s *Swim) Due(out *part.Out, now part.Millis) {
	// 1. Once a second: ping the next member of a shuffled list.
	if now >= s.next {
		s.next = now + 1000
	}
	// 3. Without an ack after 950 ms, declare it dead: out.Tell(part.Down{Peer: it}).
}
