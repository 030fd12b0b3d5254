package main

import (
	"math/rand"
	"sync"
	"time"
)

// RateLimiter limits the combined request rate of all clients, with exponentially distributed gaps.
type RateLimiter struct {
	mu   sync.Mutex
	rate float64
	next time.Time
}

// awaitTurn blocks until the calling client may send its next request.
func (p *RateLimiter) awaitTurn(done <-chan struct{}, rng *rand.Rand) {
	p.mu.Lock()
	at := time.Now()
	if at.Before(p.next) {
		at = p.next
	}
	p.next = at.Add(time.Duration(rng.ExpFloat64() / p.rate * float64(time.Second)))
	p.mu.Unlock()
	sleepUnlessDone(done, time.Until(at))
}

// scale returns the multiplier for the number of clients, keys and lock names. High rates need more
// of each, so that none becomes a bottleneck and each key's history stays short enough to check.
func (p *RateLimiter) scale() int {
	if p.rate > 50 {
		return 5
	}
	return 1
}
