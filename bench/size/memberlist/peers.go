package main

// Simulates the peers of one real memberlist agent by mirroring its traffic back to it, including
// push/pull state exchanges. It is the counterpart of the simulated peers in the parent directory.

import (
	"bufio"
	"bytes"
	"compress/lzw"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"io"
	"math/rand"
	"net"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/memberlist"
)

// Message types: the first byte of a memberlist message.
const (
	ping        = 0
	ack         = 2
	suspect     = 3
	alive       = 4
	dead        = 5
	table       = 6
	compound    = 7
	compressed  = 9
	checksummed = 12
)

// fields is a message body. Its keys are memberlist's field names on the wire.
type fields = map[string]any

// messageBody has the fields that the simulated peers read from any message type.
type messageBody struct {
	SeqNo, Incarnation uint32
	Node               string
	Buf                []byte
	Join               bool
}

type memberState struct {
	Name        string
	Addr, Meta  []byte
	Port        uint16
	Incarnation uint32
	State       memberlist.NodeStateType
	Vsn         []byte
}

func newMemberState(index int) memberState {
	versions := []byte{1, 5, memberlist.ProtocolVersion2Compatible, 0, 0, 0}
	return memberState{memberName(index), net.ParseIP(memberHost(index)).To4(), nil, port, 1, memberlist.StateAlive, versions}
}

type simulatedPeers struct {
	sync.Mutex
	states  []memberState
	sockets []net.PacketConn
	// The rumors on the agent's last ack, to be piggybacked on the next ack sent to the agent.
	ackRumors [][]byte
	// Rumors that have not been sent to the agent yet.
	rumors [][]byte
}

var handle codec.MsgpackHandle
var agentAddress = &net.UDPAddr{IP: net.ParseIP(agentHost), Port: agentPort}

func message(kind byte, values ...any) []byte {
	out := bytes.NewBuffer([]byte{kind})
	encoder := codec.NewEncoder(out, &handle)
	for _, value := range values {
		check(encoder.Encode(value))
	}
	return out.Bytes()
}

func read(from io.Reader) (kind byte, body messageBody) {
	first := []byte{0}
	must(io.ReadFull(from, first))
	check(codec.NewDecoder(from, &handle).Decode(&body))
	return first[0], body
}

func compress(plain []byte) []byte {
	var out bytes.Buffer
	writer := lzw.NewWriter(&out, lzw.LSB, 8)
	must(writer.Write(plain))
	check(writer.Close())
	return message(compressed, fields{"Algo": 0, "Buf": out.Bytes()})
}

func decompress(from io.Reader) []byte {
	_, body := read(from)
	return must(io.ReadAll(lzw.NewReader(bytes.NewReader(body.Buf), lzw.LSB, 8)))
}

// split returns the messages in a datagram, after removing checksum and compression.
func split(datagram []byte) (parts [][]byte) {
	switch datagram[0] {
	case checksummed:
		return split(datagram[5:])
	case compressed:
		return split(decompress(bytes.NewReader(datagram)))
	case compound:
		count := int(datagram[1])
		rest := datagram[2+2*count:]
		for i := range count {
			size := binary.BigEndian.Uint16(datagram[2+2*i:])
			parts, rest = append(parts, rest[:size]), rest[size:]
		}
		return parts
	}
	return [][]byte{datagram}
}

// send sends messages as memberlist would: in one checksummed datagram, compressed if that is
// shorter.
func (c *simulatedPeers) send(index int, parts ...[]byte) {
	content := parts[0]
	if len(parts) > 1 {
		content = []byte{compound, byte(len(parts))}
		for _, part := range parts {
			content = binary.BigEndian.AppendUint16(content, uint16(len(part)))
		}
		content = append(content, bytes.Join(parts, nil)...)
	}
	if shorter := compress(content); len(shorter) < len(content) {
		content = shorter
	}
	head := binary.BigEndian.AppendUint32([]byte{checksummed}, crc32.ChecksumIEEE(content))
	must(c.sockets[index].WriteTo(append(head, content...), agentAddress))
}

func (c *simulatedPeers) randomAlivePeer() int {
	for {
		if index := rand.Intn(len(c.states)); c.states[index].State == memberlist.StateAlive {
			return index
		}
	}
}

func (c *simulatedPeers) receive(index int, datagram []byte) {
	c.Lock()
	defer c.Unlock()
	if c.states[index].State != memberlist.StateAlive {
		return
	}
	parts := split(datagram)
	for _, part := range parts {
		if part[0] == suspect {
			c.refute(part)
		}
	}
	other := c.randomAlivePeer()
	switch kind, body := read(bytes.NewReader(parts[0])); kind {
	case ping:
		c.send(index, append([][]byte{message(ack, fields{"SeqNo": body.SeqNo, "Payload": nil})}, c.ackRumors...)...)
		c.ackRumors = nil
		from := c.states[other]
		parts[0] = message(ping, fields{
			"SeqNo": body.SeqNo, "Node": "agent",
			"SourceAddr": from.Addr, "SourcePort": port, "SourceNode": from.Name,
		})
		c.send(other, parts...)
	case ack:
		c.ackRumors = parts[1:]
	case suspect, alive, dead:
		c.gossip(parts)
	}
}

func (c *simulatedPeers) gossip(mirrored [][]byte) {
	if parts := append(c.rumors, mirrored...); len(parts) > 0 {
		c.send(c.randomAlivePeer(), parts...)
	}
	c.rumors = nil
}

// enqueueRumor piggybacks a rumor on the next mirrored gossip, or sends it alone after one round.
func (c *simulatedPeers) enqueueRumor(rumors []byte) {
	c.rumors = append(c.rumors, rumors)
	time.AfterFunc(200*time.Millisecond, func() {
		c.Lock()
		defer c.Unlock()
		if len(c.rumors) > 0 && &c.rumors[0][0] == &rumors[0] {
			c.gossip(nil)
		}
	})
}

func (c *simulatedPeers) refute(suspicion []byte) {
	_, body := read(bytes.NewReader(suspicion))
	index := must(strconv.Atoi(body.Node[1:]))
	if current := c.states[index]; current.State == memberlist.StateAlive && current.Incarnation == body.Incarnation {
		fmt.Println("accused")
		c.revive(index)
	}
}

func (c *simulatedPeers) revive(index int) {
	it := &c.states[index]
	it.State, it.Incarnation = memberlist.StateAlive, it.Incarnation+1
	c.enqueueRumor(message(alive, fields{
		"Incarnation": it.Incarnation, "Node": it.Name, "Addr": it.Addr, "Port": port, "Meta": nil, "Vsn": it.Vsn,
	}))
}

// restart gossips to the agent that a member has left, and after the downtime that it is alive
// again.
func (c *simulatedPeers) restart(index int) {
	c.Lock()
	defer c.Unlock()
	it := &c.states[index]
	it.State = memberlist.StateLeft
	c.enqueueRumor(message(dead, fields{"Incarnation": it.Incarnation, "Node": it.Name, "From": it.Name}))
	time.AfterFunc(downtime, func() {
		c.Lock()
		defer c.Unlock()
		c.revive(index)
	})
}

func (c *simulatedPeers) table() []byte {
	c.Lock()
	values := []any{fields{"Nodes": len(c.states), "UserStateLen": 0, "Join": false}}
	// Each real member orders its table differently, and the order affects compression.
	for _, index := range rand.Perm(len(c.states)) {
		values = append(values, c.states[index])
	}
	c.Unlock()
	return compress(message(table, values...))
}

// serve responds to the agent's push/pull, then mirrors it by starting a push/pull with the agent.
func (c *simulatedPeers) serve(connection net.Conn) {
	defer connection.Close()
	kind, body := read(bytes.NewReader(decompress(bufio.NewReader(connection))))
	if kind != table {
		return
	}
	must(connection.Write(c.table()))
	if body.Join {
		return
	}
	c.pushPull()
}

func (c *simulatedPeers) pushPull() {
	connection := must(net.Dial("tcp", agentAddress.String()))
	defer connection.Close()
	must(connection.Write(c.table()))
	must(io.Copy(io.Discard, connection))
}

// simulatePeers must run in its own network namespace, because its listener binds all addresses.
func simulatePeers(count int) {
	c := &simulatedPeers{}
	c.Lock()
	for index := range count {
		c.states = append(c.states, newMemberState(index))
		socket := must(net.ListenPacket("udp4", memberAddress(index)))
		c.sockets = append(c.sockets, socket)
		go func() {
			for {
				datagram := make([]byte, 1500)
				size, _, err := socket.ReadFrom(datagram)
				check(err)
				c.receive(index, datagram[:size])
			}
		}()
	}
	c.Unlock()
	listener := must(net.Listen("tcp4", fmt.Sprintf(":%d", port)))
	go func() {
		for {
			go c.serve(must(listener.Accept()))
		}
	}()
	fmt.Println("listening")
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		c.restart(must(strconv.Atoi(lines.Text())))
	}
}
