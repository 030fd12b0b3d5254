package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// request sends one request through the member with this index, for a row written beforehand.
type request func(member int, row int)

// load runs closed-loop clients: each sends its next request as soon as it has a response. The
// first requests only warm up connections, caches and JIT compilers. It prints one JSON object,
// with times in milliseconds.
func load(args []string) {
	flags := flag.NewFlagSet("load", flag.ExitOnError)
	kind := flags.String("kind", "http", "http, etcd or cql")
	what := flags.String("what", "", "read or write")
	endpoints := flags.String("endpoints", "", "comma-separated URLs, to which row keys are appended; for cql, hosts")
	pids := flags.String("pids", "", "comma-separated PIDs of the servers")
	clients := flags.Int("clients", 1, "number of concurrent requests")
	rows := flags.Int("rows", 1, "number of distinct rows")
	valueBytes := flags.Int("bytes", 100, "size of a value")
	first := flags.Int("first", 0, "index of the first request, which selects its row")
	before := flags.Int("before", 0, "number of warm-up requests")
	count := flags.Int("count", 1, "number of measured requests")
	check(flags.Parse(args))

	urls := strings.Split(*endpoints, ",")
	value := newValues(*valueBytes)
	var send request
	switch *kind {
	case "http":
		send = newHTTPRequest(urls, *what, *clients, value)
	case "etcd":
		send = newEtcdRequest(urls, *what, value)
	case "cql":
		if *what != "write" {
			check(fmt.Errorf("kind cql supports only writes, not %q", *what))
		}
		send = newCQLWrite(urls, value)
	default:
		check(fmt.Errorf("unknown kind %s", *kind))
	}
	// The stride is a prime, so consecutive requests visit every row once before any is repeated.
	run := func(first int, count int) []time.Duration {
		return runClients(func(member int, index int) { send(member, (first+index)*7919%*rows) }, len(urls), *clients, count)
	}
	run(*first, *before)
	from, servers, own := time.Now(), processCPUTime(*pids), ownCPUTime()
	times := run(*first+*before, *count)
	elapsed := time.Since(from)
	servers, own = processCPUTime(*pids)-servers, ownCPUTime()-own

	slices.Sort(times)
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"rate":    float64(*count) / elapsed.Seconds(),
		"p50":     millis(times[*count/2]),
		"p99":     millis(times[*count*99/100]),
		"spent":   millis(servers) / float64(*count),
		"clients": own.Seconds() / elapsed.Seconds() / float64(runtime.NumCPU()),
	}))
}

// runClients sends count requests from concurrent clients and returns the latency of each.
func runClients(send func(member int, index int), members int, clients int, count int) []time.Duration {
	times := make([]time.Duration, count)
	var next atomic.Int64
	var all sync.WaitGroup
	for i := range clients {
		all.Go(func() {
			for {
				index := int(next.Add(1)) - 1
				if index >= count {
					return
				}
				from := time.Now()
				send(i%members, index)
				times[index] = time.Since(from)
			}
		})
	}
	all.Wait()
	return times
}

// newValues returns a function that gives each row random bytes, which no store can compress.
func newValues(size int) func(row int) []byte {
	const poolBytes = 16 << 20
	pool := make([]byte, poolBytes+size)
	_, err := rand.Read(pool)
	check(err)
	return func(row int) []byte { return pool[row*size%poolBytes:][:size] }
}

func newEtcdRequest(urls []string, what string, value func(row int) []byte) request {
	// Use one client per member, because a shared client would balance requests by itself.
	senders := make([]func(int), len(urls))
	for i, url := range urls {
		client := newEtcdClient(url)
		senders[i] = func(row int) {
			_, err := client.Put(context.Background(), rowKey(row), string(value(row)))
			check(err)
		}
		if what == "read" {
			senders[i] = func(row int) {
				response, err := client.Get(context.Background(), rowKey(row))
				check(err)
				if response.Count != 1 {
					check(fmt.Errorf("key %s not found", rowKey(row)))
				}
			}
		}
	}
	return func(member int, row int) { senders[member](row) }
}

func newHTTPRequest(urls []string, what string, clients int, value func(row int) []byte) request {
	send := newHTTPSender(clients)
	return func(member int, row int) {
		if what == "read" {
			send(http.MethodGet, urls[member]+rowKey(row), nil)
		} else {
			send(http.MethodPut, urls[member]+rowKey(row), value(row))
		}
	}
}

func newHTTPSender(clients int) func(method string, url string, body []byte) {
	client := &http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: clients}}
	return func(method string, url string, body []byte) {
		httpRequest, err := http.NewRequest(method, url, bytes.NewReader(body))
		check(err)
		response, err := client.Do(httpRequest)
		check(err)
		responseBody, err := io.ReadAll(response.Body)
		check(err)
		response.Body.Close()
		if response.StatusCode != http.StatusOK {
			check(fmt.Errorf("%s %s: %d %s", method, url, response.StatusCode, responseBody))
		}
	}
}

func rowKey(row int) string {
	return fmt.Sprintf("row%d", row)
}

func ownCPUTime() time.Duration {
	var usage syscall.Rusage
	check(syscall.Getrusage(syscall.RUSAGE_SELF, &usage))
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}
