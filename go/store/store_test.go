package store

import (
	"fmt"
	"math"
	"slices"
	"testing"
)

func TestTokensEqualThoseOfTheManual(t *testing.T) {
	for key, expected := range map[string]int64{
		"":                                 math.MinInt64,
		"user:17":                          551829649563343438,
		"Zürich":                           -5540362457254946660,
		"a key of more than sixteen bytes": -1064328932083992618,
		"0123456789abcdefé":                8755401265980413160,
	} {
		if token := TokenOf(key); token != expected {
			t.Errorf("TokenOf(%q) = %d, want %d", key, token, expected)
		}
	}
}

// sortedRows is a read-only Storage.
type sortedRows struct {
	Storage
	rows []Row
}

func (s sortedRows) Scan(_ string, first, last int64, limit int) (rows []Row, _ error) {
	for _, row := range s.rows {
		if first <= row.Token && row.Token <= last && len(rows) < limit {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

func TestPagesCoverEachRowOfARangeOnce(t *testing.T) {
	tokens := []int64{math.MinInt64, -1, 0, 1, math.MaxInt64}
	for _, keysPerToken := range []int{1, pageRows - 1, pageRows, 2*pageRows + 1} {
		var all []Row
		for i := range len(tokens) * keysPerToken {
			all = append(all, Row{Token: tokens[i/keysPerToken], Key: fmt.Sprint(i)})
		}
		local := localRows{storage: sortedRows{rows: all}}
		read := func(rest interval) (page, error) { return local.readPage("shop@1", rest) }
		for _, left := range tokens {
			for _, right := range tokens {
				var found []Row
				err := forEachPage(tokenRange{left, right}.intervals(), read, func(rows []Row) error {
					found = append(found, rows...)
					return nil
				})
				expected := slices.DeleteFunc(slices.Clone(all), func(row Row) bool {
					if left < right {
						return row.Token <= left || row.Token > right
					}
					return row.Token <= left && row.Token > right
				})
				if err != nil || !slices.EqualFunc(found, expected, func(a, b Row) bool { return a.Key == b.Key }) {
					t.Errorf("(%d, %d] has %d rows, want %d: %v", left, right, len(found), len(expected), err)
				}
			}
		}
	}
}

func TestAVersionFollowsOneFromAFasterClock(t *testing.T) {
	future := "00000009000000000000-ffffffffffffffffffffffffffffffff"
	if version := versionAfter(future); version <= future {
		t.Errorf("%s is not after %s", version, future)
	}
}
