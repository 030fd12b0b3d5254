package store

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"
)

// Streaming, catching up and cleanup all move the rows that one store has and another lacks. The
// sender of a request describes one local page: first by digests, then by the versions in the buckets
// that differ.

const pageTimeout = 30 * time.Second

// forEachPage visits the local pages of an interval, and delays the next request by what they have cost.
func (s *Store) forEachPage(ctx context.Context, source header, tokens interval, visit func(localPage) error) error {
	return s.local.forEachPage(ctx, source, tokens, func(found scannedPage) error {
		s.throttle.pause(s.throttle.charge(found.scannedBytes))
		return visit(found.localPage)
	})
}

// pull passes the rows of an interval of which the peer has a newer version to save. The interval is
// then complete up to the page's Next.
func (s *Store) pull(ctx context.Context, from header, tokens interval, save func(page) error) error {
	return s.forEachPage(ctx, from, tokens, func(local localPage) error {
		scan := request{Kind: "scan", header: from, interval: local.interval}
		buckets, err := s.findDifferingBuckets(ctx, scan, local.rows)
		if err != nil || len(buckets) == 0 {
			return err
		}
		scan.Buckets = buckets
		for known := selectBuckets(local.rows, buckets); ; {
			scan.Versions = versionsOf(known)
			found, err := s.exchange(ctx, scan)
			if err != nil {
				return err
			}
			if found.Next == nil {
				found.Next = local.nextToken(tokens)
				return save(found.page)
			}
			if err := save(found.page); err != nil {
				return err
			}
			scan.First = *found.Next
			known = filter(slices.Concat(known, found.Rows), func(row Row) bool { return row.Token >= scan.First })
		}
	})
}

// push sends the rows of a local page that the peer lacks.
func (s *Store) push(ctx context.Context, to header, covered interval, rows []Row) error {
	handover := request{Kind: "handover", header: to, interval: covered}
	buckets, err := s.findDifferingBuckets(ctx, handover, rows)
	if err != nil {
		return err
	}
	rows = selectBuckets(rows, buckets)
	isPresent := map[string]bool{}
	for offered := rows; len(offered) > 0; {
		handover.First, handover.Versions = offered[0].Token, versionsOf(offered)
		found, err := s.exchange(ctx, handover)
		if err != nil {
			return err
		}
		for i, row := range offered {
			isPresent[row.Key] = isPresent[row.Key] || slices.Contains(found.Present, i)
		}
		offered = filter(offered, func(row Row) bool { return found.Next != nil && row.Token >= *found.Next })
	}
	for lacking := filter(rows, func(row Row) bool { return !isPresent[row.Key] }); len(lacking) > 0; {
		fitting := countFitting(lacking)
		if _, err := s.exchange(ctx, request{Kind: "handover", header: to, Rows: lacking[:fitting]}); err != nil {
			return err
		}
		lacking = lacking[fitting:]
	}
	return nil
}

func (s *Store) findDifferingBuckets(ctx context.Context, r request, rows []Row) ([]int, error) {
	if len(rows) == 0 {
		return allBuckets(), nil
	}
	var ours digests
	ours.add(rows)
	r.Digests = ours[:]
	found, err := s.exchange(ctx, r)
	if found.Differing == nil {
		return nil, cmp.Or(err, errors.New("a store did not compare the digests"))
	}
	return *found.Differing, err
}

func (s *Store) exchange(stop context.Context, r request) (reply, error) {
	for wait := s.throttle.pause(0); wait > 0; wait = s.throttle.pause(0) {
		if !sleep(stop, wait) {
			return reply{}, stop.Err()
		}
	}
	ctx, cancel := context.WithTimeout(stop, pageTimeout)
	defer cancel()
	found, err := s.call(ctx, r)
	if err != nil {
		return reply{}, err
	}
	wait := s.throttle.charge(rowBytes(r.Rows) + rowBytes(found.Rows))
	s.throttle.pause(max(wait, time.Duration(found.PauseMs)*time.Millisecond))
	return found, stop.Err()
}
