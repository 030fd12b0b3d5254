package main

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"sync"
	"time"

	"go.etcd.io/etcd/client/v3/concurrency"
)

type latencies struct {
	Lock    []float64 `json:"lock"`
	Release []float64 `json:"release"`
}

// locks acquires etcd locks through clientv3/concurrency, as etcd's users do; the benchmark runs
// the same steps against agents. It prints the latency of each acquire and release in milliseconds.
func locks(args []string) {
	flags := flag.NewFlagSet("locks", flag.ExitOnError)
	endpoints := flags.String("endpoints", "", "comma-separated URLs of the members")
	pids := flags.String("pids", "", "comma-separated PIDs of the members")
	warm := flags.Int("before", 0, "number of warm-up locks")
	alone := flags.Int("alone", 0, "number of locks to acquire and release sequentially")
	together := flags.Int("together", 0, "number of locks to acquire concurrently, then release")
	check(flags.Parse(args))

	client := newEtcdClient(*endpoints)
	defer client.Close()
	session, err := concurrency.NewSession(client, concurrency.WithTTL(10))
	check(err)
	defer session.Close()

	lockSequentially(session, "before", *warm)
	lockConcurrently(session, "before", *together)
	before := processCPUTime(*pids)
	one := lockSequentially(session, "alone", *alone)
	spent := processCPUTime(*pids) - before
	check(json.NewEncoder(os.Stdout).Encode(map[string]any{
		"alone":    one,
		"together": lockConcurrently(session, "together", *together),
		"spent":    millis(spent) / float64(*alone),
	}))
}

func lockSequentially(session *concurrency.Session, prefix string, count int) latencies {
	var times latencies
	for _, lock := range newMutexes(session, prefix, count) {
		start := time.Now()
		check(lock.Lock(context.Background()))
		held := time.Now()
		check(lock.Unlock(context.Background()))
		times.Lock = append(times.Lock, millis(held.Sub(start)))
		times.Release = append(times.Release, millis(time.Since(held)))
	}
	return times
}

func lockConcurrently(session *concurrency.Session, prefix string, count int) latencies {
	locks := newMutexes(session, prefix, count)
	return latencies{
		Lock:    timeConcurrently(locks, (*concurrency.Mutex).Lock),
		Release: timeConcurrently(locks, (*concurrency.Mutex).Unlock),
	}
}

func newMutexes(session *concurrency.Session, prefix string, count int) []*concurrency.Mutex {
	locks := make([]*concurrency.Mutex, count)
	for i := range locks {
		locks[i] = concurrency.NewMutex(session, fmt.Sprintf("%s/%d", prefix, i))
	}
	return locks
}

// timeConcurrently applies do to all locks concurrently. Each latency counts from the common start.
func timeConcurrently(
	locks []*concurrency.Mutex,
	do func(*concurrency.Mutex, context.Context) error,
) []float64 {
	times := make([]float64, len(locks))
	var all sync.WaitGroup
	start := time.Now()
	for i := range locks {
		all.Go(func() {
			check(do(locks[i], context.Background()))
			times[i] = millis(time.Since(start))
		})
	}
	all.Wait()
	return times
}
