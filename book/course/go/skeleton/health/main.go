// Health is phi accrual and local health around SWIM. SWIM only raises suspicions, and phi decides
// how long each suspect may stay silent. While this node receives nothing, the clock of both stops.
package main

import (
	"fmt"

	"mine/part"
)

func main() { part.Serve(NewLocalHealth) }

type PhiAccrual struct{}

func NewPhiAccrual() *PhiAccrual { return &PhiAccrual{} }

// WakeAt returns the earliest time at which a suspect's phi reaches the threshold.
func (a *PhiAccrual) WakeAt() part.Millis {
	return part.Never // 2.
}

func (a *PhiAccrual) BeginSilence(peer string, now part.Millis) {
	// 2. Record the start of the silence, the estimate and the deadline.
	// 5. Take the estimate from this member's history.
}

// EndSilence returns whether to emit Up: the peer was marked down, or is new.
func (a *PhiAccrual) EndSilence(peer string, now part.Millis) bool {
	// 3. The peer is no longer a suspect.
	// 5. Learn from the silence.
	return true
}

// TakeOverdue returns the suspects whose phi has reached the threshold, each once per silence.
func (a *PhiAccrual) TakeOverdue(now part.Millis) []string {
	return nil // 3.
}

func (a *PhiAccrual) Phi(peer string, now part.Millis) float64 {
	return 0 // 4.
}

type LocalHealth struct {
	part.Base
	inner   part.Part
	accrual *PhiAccrual
	// time is the clock of inner and accrual.
	time part.Millis
}

func NewLocalHealth(start part.Start) *LocalHealth {
	inner := part.Inner(start)
	inner.Command(&part.Out{}, []string{"timeout", "0"}, start.Now)
	return &LocalHealth{inner: inner, accrual: NewPhiAccrual(), time: start.Now}
}

func (h *LocalHealth) WakeAt() part.Millis {
	// 1. Wake at the earlier deadline of inner and accrual.
	// 8. Convert that deadline to real time.
	// 9. Wake earlier if the next call comes first.
	return part.Never
}

func (h *LocalHealth) Receive(out *part.Out, from string, words []string, now part.Millis) {
	// 7. If this message ends an isolation, add to the stopped time.
	h.advanceClock(now)
	// 1. Forward the message to inner, with out and h.time.
	// 9. Handle a call or its reply yourself, and remember the sender.
	h.onInnerEvents(out)
}

func (h *LocalHealth) Due(out *part.Out, now part.Millis) {
	// 9. If it is time to call a member, do only that.
	h.advanceClock(now)
	// 1. Call inner.Due if its deadline has come.
	h.onInnerEvents(out)
	// 1. Emit Down for each overdue suspect.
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
			if h.accrual.EndSilence(event.Peer, h.time) {
				out.Tell(event)
			}
		default:
			out.Tell(event)
		}
	}
}

func (h *LocalHealth) advanceClock(now part.Millis) {
	h.time = now // 6. Stop the clock while this node is isolated.
}
