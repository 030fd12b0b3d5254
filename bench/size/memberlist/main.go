// What bench/README.md measures of hashicorp/memberlist, with its settings for a LAN:
//
//	agent         one member on real sockets, which joins the crowd
//	crowd N       N played members; each line of standard input names one that restarts
//	at-rest N     N members in this process, in virtual time, of which some die
//	restarting N  the same while a tenth restarts
package main

import (
	"fmt"
	"io"
	"os"
	"reflect"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

// As in ../plan.ts and ../crowd.ts.
const (
	restarts  = 60 * time.Second
	away      = 2 * time.Second
	port      = 7946
	agentHost = "127.72.200.1"
	agentPort = 7000
)

func hostOf(index int) string    { return fmt.Sprintf("127.72.%d.%d", index/250, index%250+1) }
func addressOf(index int) string { return fmt.Sprintf("%s:%d", hostOf(index), port) }
func nameOf(index int) string    { return fmt.Sprintf("n%d", index) }

func must[T any](value T, problem error) T {
	check(problem)
	return value
}

func check(problem error) {
	if problem != nil {
		panic(problem)
	}
}

func settings(name string) *memberlist.Config {
	config := memberlist.DefaultLANConfig()
	config.Name = name
	config.LogOutput = io.Discard
	return config
}

// A member that has joined gossips of every member that it met, among 10,000 for minutes. This
// drops those rumors, so that rest begins at once. memberlist offers no call for it.
func hush(member *memberlist.Memberlist) {
	queue := reflect.ValueOf(member).Elem().FieldByName("broadcasts").UnsafePointer()
	(*memberlist.TransmitLimitedQueue)(queue).Reset()
}

func agent() {
	config := settings("agent")
	config.BindAddr, config.BindPort, config.AdvertisePort = agentHost, agentPort, agentPort
	member := must(memberlist.Create(config))
	must(member.Join([]string{addressOf(0)}))
	hush(member)
	fmt.Printf("knows %d members\n", member.NumMembers())
	select {}
}

func main() {
	switch os.Args[1] {
	case "agent":
		agent()
	case "crowd":
		play(must(strconv.Atoi(os.Args[2])))
	case "at-rest", "restarting":
		inVirtualTime(must(strconv.Atoi(os.Args[2])), os.Args[1] == "restarting")
	}
}
