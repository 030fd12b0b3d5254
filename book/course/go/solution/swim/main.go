// Swim is the SWIM failure detector (Das, Gupta and Motivala, 2002): direct and indirect probes,
// suspicion with refutation, and updates piggybacked on the probes.
package main

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"mine/part"
)

func main() { part.Serve(NewSwim) }

const (
	rides = 12 // transmissions of each update; with fewer, about one node in a thousand misses it
	room  = 6  // updates per message
)

const (
	alive = iota
	suspect
	dead
)

// A claim is 3 x incarnation + alive, suspect or dead: the larger wins.
type claim int

func (c claim) state() int     { return int(c % 3) }
func (c claim) refuted() claim { return c - c%3 + 3 }

type probe struct {
	target         string
	relayAt, endAt part.Millis
}

var noProbe = probe{relayAt: part.Never, endAt: part.Never}

type Swim struct {
	part.Base
	self   string
	random *rand.Rand
	belief map[string]claim
	// news holds the remaining transmissions of each update.
	news map[string]int
	// until holds the time at which each suspect is declared dead.
	until map[string]part.Millis
	order []string
	probe probe
	next  part.Millis

	suspicionTimeout part.Millis
}

func NewSwim(start part.Start) *Swim {
	belief := map[string]claim{start.Self: alive}
	for _, peer := range start.Peers {
		belief[peer] = alive
	}
	return &Swim{
		self:   start.Self,
		random: start.Random,
		belief: belief,
		news:   map[string]int{},
		until:  map[string]part.Millis{},
		probe:  noProbe,
		next:   start.Now + 1000*start.Random.Float64(),

		suspicionTimeout: 5000,
	}
}

func (s *Swim) WakeAt() part.Millis {
	least := min(s.next, s.probe.relayAt, s.probe.endAt)
	for _, end := range s.until {
		least = min(least, end)
	}
	return least
}

// Command handles `timeout MS`, which sets the suspicion timeout. Chapter 19 uses it.
func (s *Swim) Command(_ *part.Out, words []string, _ part.Millis) {
	if len(words) == 2 && words[0] == "timeout" {
		if timeout, err := strconv.ParseFloat(words[1], 64); err == nil {
			s.suspicionTimeout = timeout
		}
	}
}

func (s *Swim) Receive(out *part.Out, from string, words []string, now part.Millis) {
	if len(words) < 3 {
		return
	}
	verb, subject, asker := words[0], words[1], words[2]
	for _, item := range words[3:] {
		member, number, _ := strings.Cut(item, "=")
		if heard, err := strconv.Atoi(number); err == nil {
			s.learn(out, member, claim(heard), now)
		}
	}
	switch {
	case verb == "ping":
		s.say(out, from, "ack", s.self, asker)
	case verb == "relay":
		s.say(out, subject, "ping", subject, from)
	case verb == "ack" && asker != s.self:
		s.say(out, asker, "ack", subject, asker)
	case verb == "ack" && subject == s.probe.target:
		s.probe = noProbe
	}
}

func (s *Swim) Due(out *part.Out, now part.Millis) {
	if now >= s.probe.endAt {
		s.accuse(out, now)
	}
	if now >= s.probe.relayAt {
		s.askOthers(out)
	}
	if now >= s.next {
		s.ping(out, now)
	}
	for _, member := range part.Keys(s.until) {
		if now >= s.until[member] {
			s.learn(out, member, s.belief[member]+1, now)
		}
	}
}

func (s *Swim) ping(out *part.Out, now part.Millis) {
	s.next = now + 1000
	if len(s.order) == 0 {
		s.order = s.shuffled(s.self)
	}
	if len(s.order) == 0 {
		return
	}
	s.probe = probe{target: s.order[0], relayAt: now + 300, endAt: now + 950}
	s.order = s.order[1:]
	s.say(out, s.probe.target, "ping", s.probe.target, s.self)
}

func (s *Swim) askOthers(out *part.Out) {
	s.probe.relayAt = part.Never
	able := s.shuffled(s.self, s.probe.target)
	for _, relay := range able[:min(len(able), 3)] {
		s.say(out, relay, "relay", s.probe.target, s.self)
	}
}

func (s *Swim) accuse(out *part.Out, now part.Millis) {
	target := s.probe.target
	s.probe = noProbe
	if s.belief[target].state() == alive {
		s.learn(out, target, s.belief[target]+1, now)
	}
}

func (s *Swim) learn(out *part.Out, member string, heard claim, now part.Millis) {
	before, known := s.belief[member]
	if member == s.self && heard.state() != alive {
		// A node refutes every report that it is suspect or dead, with a higher incarnation.
		heard = max(before, heard.refuted())
	} else if known && heard <= before {
		return
	}
	s.belief[member] = heard
	s.news[member] = rides
	delete(s.until, member)
	if heard.state() == suspect {
		s.until[member] = now + s.suspicionTimeout
	}
	switch was, is := known && before.state() != dead, heard.state() != dead; {
	case is && !was:
		out.Tell(part.Up{Peer: member})
	case was && !is:
		out.Tell(part.Down{Peer: member})
	}
}

// say piggybacks the least-sent updates, this node's state, and any suspicion of the recipient.
func (s *Swim) say(out *part.Out, to string, words ...string) {
	told := part.Keys(s.news)
	slices.SortStableFunc(told, func(a, b string) int { return s.news[b] - s.news[a] })
	told = told[:min(len(told), room)]
	for _, member := range told {
		if s.news[member]--; s.news[member] == 0 {
			delete(s.news, member)
		}
	}
	told = append(told, s.self)
	if s.belief[to].state() != alive {
		told = append(told, to)
	}
	slices.Sort(told)
	for _, member := range slices.Compact(told) {
		words = append(words, fmt.Sprintf("%s=%d", member, s.belief[member]))
	}
	out.Send(to, words...)
}

// shuffled returns the members in random order, except the given ones.
func (s *Swim) shuffled(but ...string) []string {
	list := slices.DeleteFunc(part.Keys(s.belief), func(m string) bool { return slices.Contains(but, m) })
	s.random.Shuffle(len(list), func(i, j int) { list[i], list[j] = list[j], list[i] })
	return list
}
