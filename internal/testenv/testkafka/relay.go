package testkafka

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/goconsumer/consumer/internal/testenv/testproxy"
)

// relay forwards the length-prefixed messages of one connection. A response has only a
// correlation id, so the relay remembers the API key and version of each request.
type relay struct {
	proxy          *Proxy
	client, server net.Conn

	mu                     sync.Mutex
	pendingByCorrelationID map[int32]requestHeader
}

type requestHeader struct {
	key     kmsg.Key
	version int16
}

// maxMessage limits the length prefix. A broker's own limit is 100 MiB.
const maxMessage = 128 << 20

// run forwards until either side closes, and returns any parse errors.
func (r *relay) run() error {
	var errs [2]error
	var halves sync.WaitGroup
	halves.Go(func() { errs[0] = r.pump(r.server, r.client, testproxy.ToServer, r.onRequest) })
	halves.Go(func() { errs[1] = r.pump(r.client, r.server, testproxy.ToClient, r.onResponse) })
	halves.Wait()
	return errors.Join(errs[:]...)
}

// pump forwards one direction and then closes both connections.
func (r *relay) pump(to io.Writer, from io.Reader, d testproxy.Direction, read func([]byte) (kmsg.Key, []byte, error)) error {
	defer r.client.Close()
	defer r.server.Close()
	for {
		frame, err := readFrame(from)
		if err != nil {
			return nil // the connection is closed
		}
		key, frame, err := read(frame)
		if err != nil {
			return err
		}
		switch r.proxy.decide(Message{Request: key, Direction: d, Bytes: frame}) {
		case testproxy.Cut:
			return nil
		case testproxy.Drop:
			continue
		case testproxy.Pass:
		}
		if _, err := to.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(frame))), frame...)); err != nil {
			return nil
		}
	}
}

func readFrame(from io.Reader) ([]byte, error) {
	var size [4]byte
	if _, err := io.ReadFull(from, size[:]); err != nil {
		return nil, err
	}
	n := binary.BigEndian.Uint32(size[:])
	if n > maxMessage {
		return nil, fmt.Errorf("a message of %d bytes", n)
	}
	frame := make([]byte, n)
	_, err := io.ReadFull(from, frame)
	return frame, err
}

// onRequest records the request's header.
func (r *relay) onRequest(frame []byte) (kmsg.Key, []byte, error) {
	if len(frame) < 8 {
		return 0, nil, fmt.Errorf("a request of %d bytes", len(frame))
	}
	req := requestHeader{kmsg.Key(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:]))}
	r.mu.Lock()
	r.pendingByCorrelationID[int32(binary.BigEndian.Uint32(frame[4:]))] = req
	r.mu.Unlock()
	return req.key, frame, nil
}

// onResponse rewrites the broker addresses in a response.
func (r *relay) onResponse(frame []byte) (kmsg.Key, []byte, error) {
	if len(frame) < 4 {
		return 0, nil, fmt.Errorf("a response of %d bytes", len(frame))
	}
	correlationID := int32(binary.BigEndian.Uint32(frame))
	r.mu.Lock()
	req, ok := r.pendingByCorrelationID[correlationID]
	delete(r.pendingByCorrelationID, correlationID)
	r.mu.Unlock()
	if !ok {
		return 0, nil, errors.New("a response with an unknown correlation id")
	}
	response := req.key.Response()
	if response == nil || !hasAddresses(response) {
		return req.key, frame, nil
	}
	if req.version > response.MaxVersion() {
		return 0, nil, fmt.Errorf("version %d of %s is newer than this proxy reads", req.version, req.key.Name())
	}
	response.SetVersion(req.version)
	header := 4
	if response.IsFlexible() {
		header++ // the count of tagged fields, which is always zero
	}
	if err := response.ReadFrom(frame[header:]); err != nil {
		return 0, nil, fmt.Errorf("parse a %s response: %w", req.key.Name(), err)
	}
	r.proxy.addresses.rewrite(response)
	return req.key, response.AppendTo(frame[:header:header]), nil
}

func hasAddresses(response kmsg.Response) bool {
	switch response.(type) {
	case *kmsg.MetadataResponse, *kmsg.FindCoordinatorResponse, *kmsg.DescribeClusterResponse,
		*kmsg.ProduceResponse, *kmsg.FetchResponse, *kmsg.ShareFetchResponse, *kmsg.ShareAcknowledgeResponse:
		return true
	}
	return false
}

// rewrite handles the response types that hasAddresses lists.
func (a addresses) rewrite(response kmsg.Response) {
	switch r := response.(type) {
	case *kmsg.MetadataResponse:
		for i := range r.Brokers {
			a.replace(r.Brokers[i].NodeID, &r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.FindCoordinatorResponse:
		a.replace(r.NodeID, &r.Host, &r.Port)
		for i := range r.Coordinators {
			a.replace(r.Coordinators[i].NodeID, &r.Coordinators[i].Host, &r.Coordinators[i].Port)
		}
	case *kmsg.DescribeClusterResponse:
		for i := range r.Brokers {
			a.replace(r.Brokers[i].NodeID, &r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.ProduceResponse:
		for i := range r.Brokers {
			a.replace(r.Brokers[i].NodeID, &r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.FetchResponse:
		for i := range r.Brokers {
			a.replace(r.Brokers[i].NodeID, &r.Brokers[i].Host, &r.Brokers[i].Port)
		}
	case *kmsg.ShareFetchResponse:
		for i := range r.NodeEndpoints {
			a.replace(r.NodeEndpoints[i].NodeID, &r.NodeEndpoints[i].Host, &r.NodeEndpoints[i].Port)
		}
	case *kmsg.ShareAcknowledgeResponse:
		for i := range r.NodeEndpoints {
			a.replace(r.NodeEndpoints[i].NodeID, &r.NodeEndpoints[i].Host, &r.NodeEndpoints[i].Port)
		}
	}
}
