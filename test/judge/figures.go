package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// Summary is what is known of a run when it is over.
type Summary struct {
	Kind       string         `json:"kind"`
	Seed       int64          `json:"seed"`
	Rate       float64        `json:"rate"`
	Nodes      int            `json:"nodes"`
	Ephemeral  int            `json:"ephemeral"`
	TTL        int            `json:"ttl"`
	Encrypted  bool           `json:"encrypted"`
	Seconds    int            `json:"seconds"`
	Faults     []string       `json:"faults"`
	Begun      map[string]int `json:"begun"`
	Counts     map[string]int `json:"counts"`
	Excused    map[string]int `json:"excused"`
	Violations []Violation    `json:"violations"`
	Gaps       []Gap          `json:"gaps"`
	Late       float64        `json:"late"`
}

// note adds a run to the list of all. Runs side by side write whole lines.
func note(path string, run Summary) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(err)
	defer file.Close()
	run.Gaps = nil
	_, err = file.WriteString(textOf(run) + "\n")
	must(err)
}

// figures prints the runs of some lists as a Markdown table.
func figures(paths []string) {
	type row struct{ runs, faults, answered, broke int }
	rows := map[string]*row{}
	broken, excused := map[string][]string{}, map[string]int{}
	for _, path := range paths {
		file, err := os.Open(path)
		must(err)
		for in := json.NewDecoder(file); ; {
			var run Summary
			if err := in.Decode(&run); err == io.EOF {
				break
			} else {
				must(err)
			}
			key := fmt.Sprintf("%s | %.0f", run.Kind, run.Rate)
			if rows[key] == nil {
				rows[key] = &row{}
			}
			each := rows[key]
			each.runs++
			for _, count := range run.Begun {
				each.faults += count
			}
			each.answered += run.Counts["answered"]
			if len(run.Violations) > 0 {
				each.broke++
			}
			named := map[string]bool{}
			for _, one := range run.Violations {
				if !named[one.Promise] {
					named[one.Promise] = true
					broken[one.Promise] = append(broken[one.Promise], fmt.Sprintf("%s %d", run.Kind, run.Seed))
				}
			}
			for why, count := range run.Excused {
				excused[why] += count
			}
		}
		file.Close()
	}
	fmt.Println("| kind | requests a second | runs | faults | answered | runs that found something |\n|---|---|---|---|---|---|")
	for _, key := range sorted(rows) {
		each := rows[key]
		fmt.Printf("| %s | %d | %d | %d | %d |\n", key, each.runs, each.faults, each.answered, each.broke)
	}
	for _, promise := range sorted(broken) {
		fmt.Printf("\nBroken in %d runs: %s (%s)", len(broken[promise]), promise, strings.Join(broken[promise][:min(5, len(broken[promise]))], ", "))
	}
	for _, why := range sorted(excused) {
		fmt.Printf("\nExcused %d times: %s", excused[why], why)
	}
	fmt.Println()
}

func sorted[T any](from map[string]T) []string {
	var keys []string
	for key := range from {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}
