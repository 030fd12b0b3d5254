// The hashicorp/memberlist side of the comparison in bench/README.md, with its LAN defaults:
//
//	version       prints the version of memberlist
//	agent         one member on real sockets, which joins the simulated peers
//	peers N       N simulated peers; each line of standard input names one that restarts
//	member NAME HOST [SEED]  one member of a real cluster in the lab
package main

import (
	"fmt"
	"io"
	"os"
	"reflect"
	"runtime/debug"
	"strconv"
	"time"

	"github.com/hashicorp/memberlist"
)

// These must match the TypeScript benchmark in the parent directory.
const (
	downtime  = 2 * time.Second
	port      = 7946
	agentHost = "127.72.200.1"
	agentPort = 7000
)

func memberHost(index int) string    { return fmt.Sprintf("127.72.%d.%d", index/250, index%250+1) }
func memberAddress(index int) string { return fmt.Sprintf("%s:%d", memberHost(index), port) }
func memberName(index int) string    { return fmt.Sprintf("n%d", index) }

func must[T any](value T, err error) T {
	check(err)
	return value
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func newConfig(name string) *memberlist.Config {
	config := memberlist.DefaultLANConfig()
	config.Name = name
	config.LogOutput = io.Discard
	return config
}

// dropBroadcasts empties the broadcast queue so that the steady state starts immediately. After
// joining, a member gossips about every member it has learned of, which takes minutes with 10,000.
// memberlist has no API for this, hence the reflection.
func dropBroadcasts(member *memberlist.Memberlist) {
	queue := reflect.ValueOf(member).Elem().FieldByName("broadcasts").UnsafePointer()
	(*memberlist.TransmitLimitedQueue)(queue).Reset()
}

func agent() {
	config := newConfig("agent")
	config.BindAddr, config.BindPort, config.AdvertisePort = agentHost, agentPort, agentPort
	member := must(memberlist.Create(config))
	must(member.Join([]string{memberAddress(0)}))
	dropBroadcasts(member)
	fmt.Printf("knows %d members\n", member.NumMembers())
	select {}
}

func printVersion() {
	build, _ := debug.ReadBuildInfo()
	for _, module := range build.Deps {
		if module.Path == "github.com/hashicorp/memberlist" {
			fmt.Print(module.Version[1:])
		}
	}
}

func main() {
	switch os.Args[1] {
	case "agent":
		agent()
	case "member":
		runLabMember(os.Args[2], os.Args[3], os.Args[4:])
	case "peers":
		simulatePeers(must(strconv.Atoi(os.Args[2])))
	case "version":
		printVersion()
	}
}
