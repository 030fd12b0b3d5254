package main

import (
	"log"

	gocql "github.com/apache/cassandra-gocql-driver/v2"
)

// newCQLSession connects to one node, which then coordinates all requests of the session.
func newCQLSession(host string) *gocql.Session {
	cluster := gocql.NewCluster(host)
	cluster.HostFilter = gocql.WhiteListHostFilter(host)
	cluster.ProtoVersion = 4
	cluster.NumConns = 1
	cluster.Consistency = gocql.Quorum
	cluster.WriteCoalesceWaitTime = 0
	session, err := cluster.CreateSession()
	check(err)
	return session
}

// createTable returns when all nodes have the table, because the driver waits for schema agreement.
func createTable(args []string) {
	if len(args) != 1 {
		log.Fatal("usage: client table HOST")
	}
	session := newCQLSession(args[0])
	check(session.Query("CREATE KEYSPACE bench WITH replication = {'class': 'NetworkTopologyStrategy', 'dc1': 3}").Exec())
	check(session.Query("CREATE TABLE bench.rows (k text PRIMARY KEY, v blob)").Exec())
}

// newCQLWrite uses prepared statements, which the driver creates at their first use.
func newCQLWrite(hosts []string, value func(row int) []byte) request {
	sessions := make([]*gocql.Session, len(hosts))
	for i, host := range hosts {
		sessions[i] = newCQLSession(host)
	}
	return func(member int, row int) {
		check(sessions[member].Query("INSERT INTO bench.rows (k, v) VALUES (?, ?)", rowKey(row), value(row)).Exec())
	}
}
