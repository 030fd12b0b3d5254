// The load generator of bench/requests.ts and bench/cassandra.ts. One program drives agents, etcd
// and Cassandra, so that all are measured with the same client.
//
//	client load  -kind http|etcd|cql ...   concurrent reads or writes
//	client locks ...                       etcd locks
//	client table HOST                      creates the table for -kind cql
package main

import (
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func main() {
	kinds := map[string]func([]string){"load": load, "locks": locks, "table": createTable}
	if len(os.Args) < 2 || kinds[os.Args[1]] == nil {
		log.Fatal("usage: client load|locks|table [arguments]")
	}
	kinds[os.Args[1]](os.Args[2:])
}

func newEtcdClient(endpoints string) *clientv3.Client {
	client, err := clientv3.New(clientv3.Config{
		Endpoints:   strings.Split(endpoints, ","),
		DialTimeout: 5 * time.Second,
	})
	check(err)
	return client
}

// processCPUTime returns the total CPU time of the given processes, from proc(5). A tick is 10 ms.
func processCPUTime(pids string) time.Duration {
	var ticks int
	for pid := range strings.SplitSeq(pids, ",") {
		line, err := os.ReadFile(fmt.Sprintf("/proc/%s/stat", pid))
		check(err)
		fields := strings.Fields(string(line[strings.LastIndexByte(string(line), ')')+1:]))
		for _, field := range fields[11:13] {
			count, err := strconv.Atoi(field)
			check(err)
			ticks += count
		}
	}
	return time.Duration(ticks) * 10 * time.Millisecond
}

func millis(span time.Duration) float64 {
	return float64(span.Microseconds()) / 1000
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
