package main

import "sync"

// Exemptions counts, by documented limitation, how often a checker tolerated an anomaly. Each run
// prints the counts, because an exemption that applies too often can hide real bugs.
type Exemptions struct {
	mu    sync.Mutex
	count map[string]int
}

func (e *Exemptions) exempt(why string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.count == nil {
		e.count = map[string]int{}
	}
	e.count[why]++
}
