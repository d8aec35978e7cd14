package main

import (
	"context"
	"io"
	"net"
	"sync/atomic"
)

// relay passes connections on to a server, and counts their round trips.
type relay struct {
	listener net.Listener
	// requests counts the times that a client has written for the first time, or after a reply.
	requests atomic.Int64
}

func startRelay(ctx context.Context, server string) (*relay, error) {
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &relay{listener: listener}
	go func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			go r.serve(ctx, client, server)
		}
	}()
	return r, nil
}

func (r *relay) addr() string { return r.listener.Addr().String() }

func (r *relay) close() { _ = r.listener.Close() } // The trial's process ends next.

func (r *relay) serve(ctx context.Context, client net.Conn, server string) {
	defer client.Close()
	upstream, err := new(net.Dialer).DialContext(ctx, "tcp", server)
	if err != nil {
		return
	}
	defer upstream.Close()
	var isAsking atomic.Bool
	go func() { _, _ = io.Copy(notingWriter{Writer: client, note: func() { isAsking.Store(false) }}, upstream) }()
	_, _ = io.Copy(notingWriter{Writer: upstream, note: func() {
		if !isAsking.Swap(true) {
			r.requests.Add(1)
		}
	}}, client)
}

// notingWriter calls note before each write.
type notingWriter struct {
	io.Writer
	note func()
}

func (w notingWriter) Write(p []byte) (int, error) {
	w.note()
	return w.Writer.Write(p)
}
