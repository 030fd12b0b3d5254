package main

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"runtime"
	"sort"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

const valueBytes = 100

// request sends one request through the member with this index, for a row written beforehand.
type request func(member int, row int)

// load runs closed-loop clients: each sends its next request as soon as it has a response. The
// first requests only warm up connections, caches and JIT compilers. It prints one JSON object,
// with times in milliseconds.
func load(args []string) {
	flags := flag.NewFlagSet("load", flag.ExitOnError)
	kind := flags.String("kind", "http", "http, etcd, or gateway (etcd's JSON gateway)")
	what := flags.String("what", "", "read, write, or get (fetch the endpoint URL itself)")
	endpoints := flags.String("endpoints", "", "comma-separated URLs, to which row keys are appended")
	pids := flags.String("pids", "", "comma-separated PIDs of the servers")
	query := flags.String("query", "", "query string for -kind http")
	clients := flags.Int("clients", 1, "number of concurrent requests")
	rows := flags.Int("rows", 1, "number of distinct rows")
	before := flags.Int("before", 0, "number of warm-up requests")
	count := flags.Int("count", 1, "number of measured requests")
	check(flags.Parse(args))

	urls := strings.Split(*endpoints, ",")
	send := newHTTPRequest(urls, *what, *query, *clients)
	if *kind == "etcd" {
		send = newEtcdRequest(urls, *what)
	} else if *kind == "gateway" {
		send = newGatewayRequest(urls, *clients)
	}
	run := func(count int) []time.Duration { return runClients(send, len(urls), *clients, *rows, count) }
	run(*before)
	from, servers, own := time.Now(), processCPUTime(*pids), ownCPUTime()
	times := run(*count)
	elapsed := time.Since(from)
	servers, own = processCPUTime(*pids)-servers, ownCPUTime()-own

	sort.Slice(times, func(i, j int) bool { return times[i] < times[j] })
	check(json.NewEncoder(os.Stdout).Encode(map[string]float64{
		"rate":    float64(*count) / elapsed.Seconds(),
		"p50":     millis(times[*count/2]),
		"p99":     millis(times[*count*99/100]),
		"spent":   millis(servers) / float64(*count),
		"clients": own.Seconds() / elapsed.Seconds() / float64(runtime.NumCPU()),
	}))
}

// runClients sends count requests from concurrent clients and returns the latency of each.
func runClients(send request, members int, clients int, rows int, count int) []time.Duration {
	times := make([]time.Duration, count)
	var next atomic.Int64
	var all sync.WaitGroup
	for i := 0; i < clients; i++ {
		all.Add(1)
		go func(i int) {
			defer all.Done()
			for {
				index := int(next.Add(1)) - 1
				if index >= count {
					return
				}
				from := time.Now()
				send(i%members, index*7919%rows)
				times[index] = time.Since(from)
			}
		}(i)
	}
	all.Wait()
	return times
}

func newEtcdRequest(urls []string, what string) request {
	// Use one client per member, because a shared client would balance requests by itself.
	senders := make([]func(string), len(urls))
	text := strings.Repeat("v", valueBytes)
	for i, url := range urls {
		client := newEtcdClient(url)
		senders[i] = func(key string) {
			_, err := client.Put(context.Background(), key, text)
			check(err)
		}
		if what == "read" {
			senders[i] = func(key string) {
				response, err := client.Get(context.Background(), key)
				check(err)
				if response.Count != 1 {
					check(fmt.Errorf("key %s not found", key))
				}
			}
		}
	}
	return func(member int, row int) { senders[member](rowKey(row)) }
}

func newHTTPRequest(urls []string, what string, query string, clients int) request {
	send := newHTTPSender(clients)
	body := bytes.Repeat([]byte("v"), valueBytes)
	return func(member int, row int) {
		switch what {
		case "get":
			send(http.MethodGet, urls[member], nil)
		case "read":
			send(http.MethodGet, urls[member]+rowKey(row)+query, nil)
		default:
			send(http.MethodPut, urls[member]+rowKey(row)+query, body)
		}
	}
}

func newGatewayRequest(urls []string, clients int) request {
	send := newHTTPSender(clients)
	text := bytes.Repeat([]byte("v"), valueBytes)
	return func(member int, row int) {
		// json.Marshal encodes byte slices as base64, which the gateway expects.
		body, err := json.Marshal(map[string][]byte{"key": []byte(rowKey(row)), "value": text})
		check(err)
		send(http.MethodPost, urls[member]+"/v3/kv/put", body)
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
