package main

import (
	"bytes"
	"context"
	"encoding/binary"
	"net"
	"net/netip"
	"regexp"
	"strings"
	"sync/atomic"
	"time"
)

// relay passes connections on to a server. It counts their round trips, and makes each longer.
type relay struct {
	listener net.Listener
	server   string
	delay    time.Duration
	// requests counts the times that a client has written for the first time, or after a reply.
	requests atomic.Int64
}

var loopbackAddress = regexp.MustCompile(`127\.0\.0\.1:\d+`)

// startRelay returns a relay to the server of a trial's address, and that address through the relay.
func startRelay(ctx context.Context, addr string, delay time.Duration) (*relay, string, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, "", err
	}
	r := &relay{listener: listener, server: loopbackAddress.FindString(addr), delay: delay}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(ctx, client)
		}
	}()
	return r, strings.Replace(addr, r.server, listener.Addr().String(), 1), nil
}

func (r *relay) close() { _ = r.listener.Close() } // The trial's process ends next.

// reply is a part of what a server has sent.
type reply struct {
	data []byte
	due  time.Time
}

// serve delays only the replies, because each timer is a little late.
func (r *relay) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	upstream, err := new(net.Dialer).DialContext(ctx, "tcp", r.server)
	if err != nil {
		return
	}
	var isAsking atomic.Bool
	go func() {
		defer upstream.Close()
		readParts(client, func(data []byte) {
			if !isAsking.Swap(true) {
				r.requests.Add(1)
			}
			_, _ = upstream.Write(data) // Its reader notices a failure.
		})
	}()
	replies := make(chan reply, 1024)
	go func() {
		defer close(replies)
		server := advertised(r.server)
		own := advertised(r.listener.Addr().String())
		readParts(upstream, func(data []byte) {
			replies <- reply{data: bytes.ReplaceAll(data, server, own), due: time.Now().Add(r.delay)}
		})
	}()
	for next := range replies {
		time.Sleep(time.Until(next.due))
		isAsking.Store(false)
		_, _ = client.Write(next.data) // Its reader notices a failure.
	}
}

// advertised is an address as Kafka names it to its clients, which would bypass the relay.
func advertised(address string) []byte {
	parsed := netip.MustParseAddrPort(address)
	return binary.BigEndian.AppendUint32([]byte(parsed.Addr().String()), uint32(parsed.Port()))
}

// readParts reads until the connection ends. A part is valid only during the call of use.
func readParts(conn net.Conn, use func([]byte)) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := conn.Read(buffer)
		if err != nil {
			return
		}
		use(buffer[:n])
	}
}
