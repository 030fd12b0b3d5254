// Facts gossips node metadata: versioned key-value pairs that only their owner changes. Rumors
// spread updates, and anti-entropy delivers those that the rumors missed.
package main

import (
	"cmp"
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"

	"mine/part"
)

func main() { part.Serve(NewFacts) }

const (
	rides  = 8  // transmissions of each rumor
	room   = 10 // facts in one message
	repair = 3  // rounds between two anti-entropy exchanges
)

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
	known  map[name]fact
	// rumors holds the remaining transmissions of each rumor.
	rumors map[name]int
	round  int
	wakeAt part.Millis
}

func NewFacts(start part.Start) *Facts {
	return &Facts{
		self:   start.Self,
		peers:  start.Peers,
		random: start.Random,
		known:  map[name]fact{},
		rumors: map[name]int{},
		wakeAt: start.Now + 1000*start.Random.Float64(),
	}
}

func (f *Facts) WakeAt() part.Millis { return f.wakeAt }

func (f *Facts) Meet(peer string, _ part.Millis) { f.peers = append(f.peers, peer) }

func (f *Facts) Command(out *part.Out, words []string, _ part.Millis) {
	if len(words) >= 3 && words[0] == "publish" {
		n := name{f.self, words[1]}
		f.learn(out, n, fact{f.known[n].version + 1, words[2]})
	}
}

func (f *Facts) Due(out *part.Out, now part.Millis) {
	f.wakeAt = now + 1000
	if len(f.peers) == 0 || len(f.known) == 0 {
		return
	}
	peer := f.peers[f.random.IntN(len(f.peers))]
	f.give(out, peer, "news", f.riding(nil))
	if f.round++; f.round%repair == 0 {
		out.Send(peer, "digest", f.digest())
	}
}

func (f *Facts) Receive(out *part.Out, from string, words []string, _ part.Millis) {
	heard := factsIn(words[1:])
	switch words[0] {
	case "digest":
		if words[1] != f.digest() {
			f.list(out, from)
		}
	case "have":
		f.compare(out, from, heard)
	case "news":
		f.give(out, from, "answer", f.riding(heard))
		fallthrough
	case "answer":
		for _, n := range namesOf(heard) {
			f.learn(out, n, heard[n])
		}
	}
}

func (f *Facts) learn(out *part.Out, n name, heard fact) {
	switch before := f.known[n].version; {
	case heard.version == before:
		// A duplicate shows that other nodes are spreading this rumor too.
		f.tire(n)
	case heard.version > before:
		f.known[n] = heard
		f.rumors[n] = rides
		out.Tell(part.Fact{Of: n.owner, Key: n.key, Value: heard.value})
	}
}

// riding returns the least-sent rumors, except those just received.
func (f *Facts) riding(heard map[name]fact) []name {
	fresh := slices.DeleteFunc(namesOf(f.rumors), func(n name) bool { return heard[n] == f.known[n] })
	slices.SortStableFunc(fresh, func(a, b name) int { return f.rumors[b] - f.rumors[a] })
	fresh = fresh[:min(len(fresh), room)]
	for _, n := range fresh {
		f.tire(n)
	}
	return fresh
}

func (f *Facts) tire(n name) {
	if f.rumors[n]--; f.rumors[n] <= 0 {
		delete(f.rumors, n)
	}
}

// compare sends the facts that the peer lacks, and requests those that this node lacks.
func (f *Facts) compare(out *part.Out, from string, theirs map[name]fact) {
	gifts := newer(f.known, theirs)
	f.give(out, from, "answer", gifts[:min(len(gifts), room)])
	if len(newer(theirs, f.known)) > 0 {
		f.list(out, from)
	}
}

// give sends these facts, if there are any.
func (f *Facts) give(out *part.Out, to, verb string, names []name) {
	words := []string{verb}
	for _, n := range names {
		words = append(words, wordOf(n, f.known[n]))
	}
	if len(names) > 0 {
		out.Send(to, words...)
	}
}

func (f *Facts) list(out *part.Out, to string) {
	out.Send(to, append([]string{"have"}, f.versions()...)...)
}

// versions returns all facts without their values.
func (f *Facts) versions() (words []string) {
	for _, n := range namesOf(f.known) {
		words = append(words, wordOf(n, fact{version: f.known[n].version}))
	}
	return words
}

// digest hashes the sorted versions, so it does not depend on the order of arrival.
func (f *Facts) digest() string {
	hash := fnv.New32a()
	fmt.Fprint(hash, f.versions())
	return fmt.Sprint(hash.Sum32())
}

func newer(these, than map[name]fact) []name {
	return slices.DeleteFunc(namesOf(these), func(n name) bool { return these[n].version <= than[n].version })
}

// namesOf returns the sorted names, because the iteration order of a map is random.
func namesOf[V any](m map[name]V) []name {
	return slices.SortedFunc(maps.Keys(m), func(a, b name) int {
		return cmp.Or(cmp.Compare(a.owner, b.owner), cmp.Compare(a.key, b.key))
	})
}

func wordOf(n name, f fact) string {
	return fmt.Sprintf("%s/%s/%d/%s", part.Escape(n.owner), part.Escape(n.key), f.version, part.Escape(f.value))
}

// factsIn leaves out the words that are no facts.
func factsIn(words []string) map[name]fact {
	facts := map[name]fact{}
	for _, word := range words {
		fields := strings.Split(word, "/")
		if len(fields) != 4 {
			continue
		}
		if version, err := strconv.Atoi(fields[2]); err == nil {
			n := name{part.Unescape(fields[0]), part.Unescape(fields[1])}
			facts[n] = fact{version, part.Unescape(fields[3])}
		}
	}
	return facts
}
