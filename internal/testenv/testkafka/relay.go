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

// relay carries the messages of one connection. A message is its length in four
// bytes, a header, and a body. The header of a request begins with the key, the
// version and a number that the answer's header repeats: what an answer is about
// only the relay's memory tells.
type relay struct {
	proxy          *Proxy
	client, server net.Conn

	mu    sync.Mutex
	asked map[int32]question // by the request's number
}

type question struct {
	key     kmsg.Key
	version int16
}

// maxMessage bounds what is taken for the length of a message; a server's own limit
// is 100 MiB.
const maxMessage = 128 << 20

// run ends when either side does, and says what it could not read.
func (r *relay) run() error {
	var errs [2]error
	var halves sync.WaitGroup
	halves.Go(func() { errs[0] = r.pump(r.server, r.client, testproxy.ToServer, r.request) })
	halves.Go(func() { errs[1] = r.pump(r.client, r.server, testproxy.ToClient, r.answer) })
	halves.Wait()
	return errors.Join(errs[:]...)
}

// pump carries one direction; then both ends close.
func (r *relay) pump(to io.Writer, from io.Reader, d testproxy.Direction, read func([]byte) (kmsg.Key, []byte, error)) error {
	defer r.client.Close()
	defer r.server.Close()
	for {
		frame, err := readFrame(from)
		if err != nil {
			return nil // the end of the connection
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

// request notes what is asked.
func (r *relay) request(frame []byte) (kmsg.Key, []byte, error) {
	if len(frame) < 8 {
		return 0, nil, fmt.Errorf("a request of %d bytes", len(frame))
	}
	q := question{kmsg.Key(binary.BigEndian.Uint16(frame)), int16(binary.BigEndian.Uint16(frame[2:]))}
	r.mu.Lock()
	r.asked[int32(binary.BigEndian.Uint32(frame[4:]))] = q
	r.mu.Unlock()
	return q.key, frame, nil
}

// answer puts the addresses of proxies into an answer that has addresses.
func (r *relay) answer(frame []byte) (kmsg.Key, []byte, error) {
	if len(frame) < 4 {
		return 0, nil, fmt.Errorf("an answer of %d bytes", len(frame))
	}
	number := int32(binary.BigEndian.Uint32(frame))
	r.mu.Lock()
	q, ok := r.asked[number]
	delete(r.asked, number)
	r.mu.Unlock()
	if !ok {
		return 0, nil, errors.New("an answer that nobody asked for")
	}
	response := q.key.Response()
	if response == nil || !hasAddresses(response) {
		return q.key, frame, nil
	}
	if q.version > response.MaxVersion() {
		return 0, nil, fmt.Errorf("version %d of %s is newer than this proxy reads", q.version, q.key.Name())
	}
	response.SetVersion(q.version)
	header := 4
	if response.IsFlexible() {
		header++ // the number of tagged fields, of which there are none so far
	}
	if err := response.ReadFrom(frame[header:]); err != nil {
		return 0, nil, fmt.Errorf("read an answer to %s: %w", q.key.Name(), err)
	}
	r.proxy.addresses.rewrite(response)
	return q.key, response.AppendTo(frame[:header:header]), nil
}

func hasAddresses(response kmsg.Response) bool {
	switch response.(type) {
	case *kmsg.MetadataResponse, *kmsg.FindCoordinatorResponse, *kmsg.DescribeClusterResponse,
		*kmsg.ProduceResponse, *kmsg.FetchResponse, *kmsg.ShareFetchResponse, *kmsg.ShareAcknowledgeResponse:
		return true
	}
	return false
}

// rewrite changes every address in one of the answers of hasAddresses.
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
