package main

// One member of a real cluster in the lab (bench/lab). It prints its membership events, and accepts
// the request with which a Murmuration agent publishes metadata.

import (
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/memberlist"
)

type labMember struct{ metadata atomic.Value }

func (*labMember) NotifyJoin(node *memberlist.Node)   { fmt.Println("alive", node.Name) }
func (*labMember) NotifyLeave(node *memberlist.Node)  { fmt.Println("failed", node.Name) }
func (*labMember) NotifyUpdate(node *memberlist.Node) { fmt.Println("updated", node.Name) }

func (m *labMember) NodeMeta(int) []byte           { return m.metadata.Load().([]byte) }
func (*labMember) NotifyMsg([]byte)                {}
func (*labMember) GetBroadcasts(int, int) [][]byte { return nil }
func (*labMember) LocalState(bool) []byte          { return nil }
func (*labMember) MergeRemoteState([]byte, bool)   {}

func runLabMember(name, host string, seeds []string) {
	delegate := &labMember{}
	delegate.metadata.Store([]byte{})
	config := newConfig(name)
	config.BindAddr, config.Events, config.Delegate = host, delegate, delegate
	member := must(memberlist.Create(config))
	for len(seeds) > 0 {
		if _, err := member.Join(seeds); err == nil {
			break
		}
		time.Sleep(time.Second)
	}
	http.HandleFunc("PUT /v1/facts/{key}", func(response http.ResponseWriter, request *http.Request) {
		delegate.metadata.Store(must(io.ReadAll(request.Body)))
		check(member.UpdateNode(0))
		response.WriteHeader(http.StatusNoContent)
	})
	fmt.Println("ready")
	check(http.ListenAndServe(host+":7980", nil))
}
