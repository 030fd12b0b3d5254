// LocalHealth wraps a failure detector, and stops its clock while this node has received nothing for an
// improbably long time, so that it suspects no other node.
package main

import (
	"math"

	"mine/part"
)

func main() { part.Serve(NewLocalHealth) }

const (
	phi     = 3      // a silence with a probability of 10^-phi counts as isolation
	memory  = 30     // samples in the moving average of the message interval
	most    = 20_000 // the longest time for which the clock stops
	respite = 3000   // grace period for refutations after a silence
)

// threshold returns the length of silence at which phi is reached. With random arrivals, a silence
// longer than t has the probability e^(-t / gap).
func threshold(gap part.Millis) part.Millis { return phi * math.Ln10 * gap }

type LocalHealth struct {
	part.Base
	inner part.Part
	// lost is the total time for which the inner clock has been stopped.
	lost part.Millis
	// time is the inner clock, which never goes back.
	time    part.Millis
	heardAt part.Millis
	gap     part.Millis
}

func NewLocalHealth(start part.Start) *LocalHealth {
	return &LocalHealth{inner: part.Inner(start), time: start.Now, heardAt: start.Now, gap: 500}
}

// WakeAt converts the inner module's deadline to real time.
func (d *LocalHealth) WakeAt() part.Millis {
	wanted := d.inner.WakeAt() + d.lost
	if d.doubted(wanted) > 0 {
		return wanted + most
	}
	return wanted
}

func (d *LocalHealth) Receive(out *part.Out, from string, words []string, now part.Millis) {
	if doubted := d.doubted(now); doubted > 0 {
		d.lost += doubted + respite
	} else {
		d.gap += (now - d.heardAt - d.gap) / memory
	}
	d.heardAt = now
	d.inner.Receive(out, from, words, d.clock(now))
}

func (d *LocalHealth) Due(out *part.Out, now part.Millis) {
	// Rounding must not put the time before the inner deadline.
	d.inner.Due(out, max(d.inner.WakeAt(), d.clock(now)))
}

func (d *LocalHealth) Saved(out *part.Out, key string, now part.Millis) {
	d.inner.Saved(out, key, d.clock(now))
}

func (d *LocalHealth) clock(now part.Millis) part.Millis {
	d.time = max(d.time, now-d.lost-d.doubted(now))
	return d.time
}

// doubted returns how much of the current silence is attributed to this node's isolation.
func (d *LocalHealth) doubted(now part.Millis) part.Millis {
	return min(most, max(0, now-d.heardAt-threshold(d.gap)))
}
