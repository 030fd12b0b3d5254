package main

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// HolderHost is a host without an agent, whose clients call the API of an agent on another host.
type HolderHost struct {
	c     *Cluster
	i     int
	agent *Node
	url   string
}

func newHolderHost(c *Cluster, i int, agent *Node, usesIPv6 bool) *HolderHost {
	c.addHost(i)
	c.addIPv6(i)
	address := c.ip(agent.i)
	if usesIPv6 {
		address = "[" + c.ipv6(agent.i) + "]"
	}
	return &HolderHost{c, i, agent, strings.Replace(api, "127.0.0.1", address, 1)}
}

func (h Hosts) ipv6(i int) string { return fmt.Sprintf("fd77::%d", i) }

func (h Hosts) addIPv6(i int) {
	must(runCommand(h.ns(i), "", "ip", "addr", "add", h.ipv6(i)+"/64", "dev", "eth0", "nodad"))
}

// setLink sets the host's port on the bridge up or down. To the agents, down is a loss of power.
func (h *HolderHost) setLink(state string) {
	must(runCommand(bridge, "", "ip", "link", "set", fmt.Sprintf("p%d", h.i), state))
}

// losePackets drops a share of the TCP packets in each direction. The agent's side drops those that
// it receives, because a sender's kernel would notice a local drop.
func (h *HolderHost) losePackets(percent int) {
	drop := fmt.Sprintf("meta l4proto tcp numgen random mod 100 < %d drop\n", percent)
	rules := "add table inet holders\nadd chain inet holders in { type filter hook input priority 0; }\n"
	const add = "add rule inet holders in "
	must(runCommand(h.c.ns(h.i), rules+add+drop, "nft", "-f", "-"))
	rules += add + "ip saddr " + h.c.ip(h.i) + " " + drop + add + "ip6 saddr " + h.c.ipv6(h.i) + " " + drop
	must(runCommand(h.c.ns(h.agent.i), rules, "nft", "-f", "-"))
}

// client returns a client with a connection for each request. The first gets the buffer, if any.
func (h *HolderHost) client(buffer *SmallBuffer) *http.Client {
	dial := func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		// Without keepalive probes, as in most clients.
		dialer := net.Dialer{KeepAlive: -1}
		isFirst := buffer != nil && buffer.socket == nil
		if isFirst && !buffer.shrinksLater {
			dialer.Control = func(_, _ string, socket syscall.RawConn) error { return shrinkBuffer(socket) }
		}
		err = inNamespace(h.c.ns(h.i), func() (err error) {
			conn, err = dialer.DialContext(ctx, network, address)
			return err
		})
		if err == nil && isFirst {
			buffer.socket, err = conn.(*net.TCPConn).SyscallConn()
			must(err)
			must(shrinkBuffer(buffer.socket))
		}
		return conn, err
	}
	return &http.Client{Transport: &http.Transport{DialContext: dial, DisableKeepAlives: true}}
}

// SmallBuffer is a socket's receive buffer of the least size, which heartbeats fill within seconds.
type SmallBuffer struct {
	shrinksLater bool // only after the connection has advertised a larger window
	socket       syscall.RawConn
}

func shrinkBuffer(socket syscall.RawConn) error {
	return socket.Control(func(fd uintptr) { must(unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_RCVBUF, 1)) })
}

// awaitFull reports whether, within the limit, the number of unread bytes stayed the same for a span.
func (b *SmallBuffer) awaitFull(span, limit time.Duration) bool {
	last, since := -1, time.Now()
	for end := time.Now().Add(limit); time.Now().Before(end); time.Sleep(500 * time.Millisecond) {
		unread := 0
		must(b.socket.Control(func(fd uintptr) { unread, _ = unix.IoctlGetInt(int(fd), unix.SIOCINQ) }))
		if unread != last {
			last, since = unread, time.Now()
		} else if time.Since(since) > span {
			return true
		}
	}
	return false
}

// remoteAPIArguments makes an agent serve other hosts: the first over IPv4 only, the others over both
// IP versions.
func (c *Cluster) remoteAPIArguments(node *Node) []string {
	args := []string{"--api", "[::]:7980", "--api-open"}
	if node.i == 1 {
		args[1] = "0.0.0.0:7980"
	}
	if c.hasHolderTimeout(node) {
		args = append(args, "--holder-timeout", fmt.Sprint(holderTimeout.Milliseconds()))
	} else {
		args = append(args, "--holder-timeout", "0")
	}
	if c.options.tls {
		args = append(args, "--api-cert", filepath.Join(c.dir, "cert.pem"), "--api-key", filepath.Join(c.dir, "key.pem"))
	}
	return args
}

// enableTLS writes one certificate for all agents, and makes the judge and its commands trust it.
func (c *Cluster) enableTLS() {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must(err)
	template := &x509.Certificate{NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().AddDate(1, 0, 0), IPAddresses: []net.IP{net.IPv4(127, 0, 0, 1)}}
	template.Subject.CommonName = "judge"
	for i := 1; i <= c.options.nodes; i++ {
		template.IPAddresses = append(template.IPAddresses, net.ParseIP(c.ip(i)), net.ParseIP(c.ipv6(i)))
	}
	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	must(err)
	keyBytes, err := x509.MarshalPKCS8PrivateKey(key)
	must(err)
	certPath := filepath.Join(c.dir, "cert.pem")
	must(os.WriteFile(certPath, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), 0o644))
	must(os.WriteFile(filepath.Join(c.dir, "key.pem"), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyBytes}), 0o600))
	must(os.Setenv("SSL_CERT_FILE", certPath))
	must(os.Setenv("NODE_EXTRA_CA_CERTS", certPath))
	api = strings.Replace(api, "http:", "https:", 1)
}
