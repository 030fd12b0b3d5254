package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// Summary is the result of a finished run.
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

// appendSummary appends a run to the list of all runs. It uses a single write, so that lines from
// parallel runs do not interleave.
func appendSummary(path string, run Summary) {
	file, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
	must(err)
	defer file.Close()
	run.Gaps = nil
	_, err = file.WriteString(toJSON(run) + "\n")
	must(err)
}

// printFigures summarizes the runs in the given JSON Lines files as a Markdown table.
func printFigures(paths []string) {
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
				if !named[one.Guarantee] {
					named[one.Guarantee] = true
					broken[one.Guarantee] = append(broken[one.Guarantee], fmt.Sprintf("%s %d", run.Kind, run.Seed))
				}
			}
			for why, count := range run.Excused {
				excused[why] += count
			}
		}
		file.Close()
	}
	fmt.Println("| kind | requests/s | runs | faults | successful requests | runs with violations |\n|---|---|---|---|---|---|")
	for _, key := range sortedKeys(rows) {
		each := rows[key]
		fmt.Printf("| %s | %d | %d | %d | %d |\n", key, each.runs, each.faults, each.answered, each.broke)
	}
	for _, guarantee := range sortedKeys(broken) {
		fmt.Printf("\nViolated in %d runs: %s (%s)", len(broken[guarantee]), guarantee, strings.Join(broken[guarantee][:min(5, len(broken[guarantee]))], ", "))
	}
	for _, why := range sortedKeys(excused) {
		fmt.Printf("\nExempted %d times: %s", excused[why], why)
	}
	fmt.Println()
}

func sortedKeys[T any](from map[string]T) []string {
	var keys []string
	for key := range from {
		keys = append(keys, key)
	}
	slices.Sort(keys)
	return keys
}
