// Health is phi accrual and local health around SWIM. SWIM only raises suspicions, and phi decides
// how long each suspect may stay silent. While this node receives nothing, the clock of both stops.
package main

import (
	"fmt"
	"math"
	"slices"

	"mine/part"
)

func main() { part.Serve(NewLocalHealth) }

const (
	threshold     = 8        // a suspect is marked down when its phi reaches this value
	baseEstimate  = 300      // the estimate for a member without recent silences
	window        = 60_000   // how long a silence is remembered after its end
	historyWeight = 1.0 / 30 // the share of each remembered silence that is added to the estimate
	maxLearned    = 20_000   // a longer silence is an outage, and is not learned

	isolationTimeout = 3000   // the node assumes that it is isolated after this long without a message
	maxIsolation     = 20_000 // the longest time for which the clock stops
	refutationGrace  = 3000   // how long the clock stays stopped after an isolation
	callInterval     = 2000   // a node that receives nothing calls a member this often
)

type suspect struct{ since, estimate part.Millis }

type silence struct{ duration, endedAt part.Millis }

type PhiAccrual struct {
	suspects map[string]suspect
	// deadlines holds when the phi of each suspect reaches the threshold. One that is down has none.
	deadlines map[string]part.Millis
	history   map[string][]silence
}

func NewPhiAccrual() *PhiAccrual {
	return &PhiAccrual{map[string]suspect{}, map[string]part.Millis{}, map[string][]silence{}}
}

func (a *PhiAccrual) WakeAt() part.Millis {
	earliest := part.Never
	for _, deadline := range a.deadlines {
		earliest = min(earliest, deadline)
	}
	return earliest
}

func (a *PhiAccrual) BeginSilence(peer string, now part.Millis) {
	estimate := a.estimate(peer, now)
	a.suspects[peer] = suspect{since: now, estimate: estimate}
	a.deadlines[peer] = now + threshold*estimate*math.Ln10
}

// EndSilence returns whether to emit Up: the peer was marked down, or is new.
func (a *PhiAccrual) EndSilence(peer string, now part.Millis) bool {
	if it, ok := a.suspects[peer]; ok && now-it.since <= maxLearned {
		a.history[peer] = append(a.history[peer], silence{duration: now - it.since, endedAt: now})
	}
	_, hadDeadline := a.deadlines[peer]
	delete(a.suspects, peer)
	delete(a.deadlines, peer)
	return !hadDeadline
}

// TakeOverdue returns the suspects whose phi has reached the threshold, each once per silence.
func (a *PhiAccrual) TakeOverdue(now part.Millis) (overdue []string) {
	for _, peer := range part.Keys(a.deadlines) {
		if now >= a.deadlines[peer] {
			delete(a.deadlines, peer)
			overdue = append(overdue, peer)
		}
	}
	return overdue
}

func (a *PhiAccrual) Phi(peer string, now part.Millis) float64 {
	if it, ok := a.suspects[peer]; ok {
		return (now - it.since) / (it.estimate * math.Ln10)
	}
	return 0
}

func (a *PhiAccrual) estimate(peer string, now part.Millis) part.Millis {
	isOld := func(it silence) bool { return now-it.endedAt >= window }
	a.history[peer] = slices.DeleteFunc(a.history[peer], isOld)
	total := 0.0
	for _, it := range a.history[peer] {
		total += it.duration
	}
	return baseEstimate + historyWeight*total
}

type LocalHealth struct {
	part.Base
	inner   part.Part
	accrual *PhiAccrual
	// time is the clock of inner and accrual, which never goes back.
	time part.Millis
	// stoppedTime is the total time for which that clock has been stopped.
	stoppedTime   part.Millis
	lastMessageAt part.Millis
	// contacts holds all known members, in the order in which to call them.
	contacts []string
	// callAt is a real time, so that a node whose clock has stopped is still heard.
	callAt part.Millis
}

func NewLocalHealth(start part.Start) *LocalHealth {
	inner := part.Inner(start)
	inner.Command(&part.Out{}, []string{"timeout", "0"}, start.Now)
	return &LocalHealth{
		inner:         inner,
		accrual:       NewPhiAccrual(),
		time:          start.Now,
		lastMessageAt: start.Now,
		contacts:      slices.Clone(start.Peers),
		callAt:        start.Now + callInterval,
	}
}

// WakeAt converts the next deadline to real time, and wakes earlier for a call.
func (h *LocalHealth) WakeAt() part.Millis {
	wakeAt := h.deadline() + h.stoppedTime
	if h.isolatedTime(wakeAt) > 0 {
		wakeAt += maxIsolation
	}
	return min(wakeAt, h.callAt)
}

func (h *LocalHealth) Receive(out *part.Out, from string, words []string, now part.Millis) {
	if isolated := h.isolatedTime(now); isolated > 0 {
		h.stoppedTime += isolated + refutationGrace
	}
	h.lastMessageAt = now
	h.callAt = now + callInterval
	h.advanceClock(now)
	if slices.Equal(words, []string{"anybody?"}) {
		out.Send(from, "here")
	} else if !slices.Equal(words, []string{"here"}) {
		h.inner.Receive(out, from, words, h.time)
	}
	h.onInnerEvents(out)
	h.putFirst(from)
}

func (h *LocalHealth) Due(out *part.Out, now part.Millis) {
	if now >= h.callAt {
		h.call(out, now)
		return
	}
	h.advanceClock(now)
	// Rounding must not put the time before the deadline, or it would be due forever.
	h.time = max(h.time, h.deadline())
	if h.time >= h.inner.WakeAt() {
		h.inner.Due(out, h.time)
	}
	h.onInnerEvents(out)
	for _, peer := range h.accrual.TakeOverdue(h.time) {
		out.Tell(part.Down{Peer: peer})
	}
}

// Command handles `phi PEER`, and responds with the current phi of that member.
func (h *LocalHealth) Command(out *part.Out, words []string, now part.Millis) {
	if len(words) == 2 && words[0] == "phi" {
		h.advanceClock(now)
		out.Tell(part.Answer{Text: fmt.Sprint(h.accrual.Phi(words[1], h.time))})
	}
}

func (h *LocalHealth) Saved(out *part.Out, key string, _ part.Millis) {
	h.inner.Saved(out, key, h.time)
	h.onInnerEvents(out)
}

// onInnerEvents filters the events of SWIM. With a timeout of 0, its Down is only a suspicion, and
// its Up a refutation.
func (h *LocalHealth) onInnerEvents(out *part.Out) {
	for _, event := range out.TakeEvents() {
		switch event := event.(type) {
		case part.Down:
			h.accrual.BeginSilence(event.Peer, h.time)
		case part.Up:
			h.putFirst(event.Peer)
			if h.accrual.EndSilence(event.Peer, h.time) {
				out.Tell(event)
			}
		default:
			out.Tell(event)
		}
	}
}

// call asks the first member for a reply. It goes last, and only its reply makes it the first again.
func (h *LocalHealth) call(out *part.Out, now part.Millis) {
	if len(h.contacts) > 0 {
		out.Send(h.contacts[0], "anybody?")
		h.contacts = append(h.contacts[1:], h.contacts[0])
	}
	h.callAt = now + callInterval
}

func (h *LocalHealth) putFirst(member string) {
	others := slices.DeleteFunc(h.contacts, func(each string) bool { return each == member })
	h.contacts = slices.Insert(others, 0, member)
}

func (h *LocalHealth) advanceClock(now part.Millis) {
	h.time = max(h.time, now-h.stoppedTime-h.isolatedTime(now))
}

// isolatedTime returns how much of the time since the last message is attributed to isolation.
func (h *LocalHealth) isolatedTime(now part.Millis) part.Millis {
	return min(maxIsolation, max(0, now-h.lastMessageAt-isolationTimeout))
}

// deadline returns the next deadline, on the clock that stops.
func (h *LocalHealth) deadline() part.Millis {
	return min(h.inner.WakeAt(), h.accrual.WakeAt())
}
