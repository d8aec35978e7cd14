// Package frame repairs incoming message headers that amqp091 cannot parse.
//
// RabbitMQ accepts more than the library does, and the library closes the connection on a
// parse error. The broker then redelivers the message, so it would block its queue forever.
package frame

import (
	"bufio"
	"cmp"
	"encoding/binary"
	"io"
	"slices"
	"sync/atomic"
)

const (
	typeHeader = 2 // a content header frame
	prefixSize = 7 // type, channel and payload size
	overhead   = prefixSize + 1
	bufferSize = 32 << 10
	maxRepair  = 128 << 20 // larger frames are left for the library to reject
)

// Reader passes an AMQP frame stream through and repairs its content headers.
type Reader struct {
	in       *bufio.Reader
	frameMax atomic.Int64
	pass     int64  // bytes of the current frame to pass on unchanged
	buffer   []byte // reused for header frames
	repaired []byte // unread part of the current header frame
}

// NewReader returns a reader of the frames that a server sends.
func NewReader(r io.Reader) *Reader { return &Reader{in: bufio.NewReaderSize(r, bufferSize)} }

// SetFrameMax sets the negotiated frame size; 0 means no limit. It may be called during Read.
func (r *Reader) SetFrameMax(n int) { r.frameMax.Store(int64(n)) }

// Read returns bytes of one frame.
func (r *Reader) Read(p []byte) (int, error) {
	if r.pass == 0 && len(r.repaired) == 0 {
		if err := r.nextFrame(); err != nil {
			return 0, err
		}
	}
	if r.pass > 0 {
		n, err := r.in.Read(p[:min(int64(len(p)), r.pass)])
		r.pass -= int64(n)
		return n, err
	}
	n := copy(p, r.repaired)
	r.repaired = r.repaired[n:]
	return n, nil
}

func (r *Reader) nextFrame() error {
	prefix, err := r.in.Peek(prefixSize)
	if err != nil {
		return err
	}
	size := int64(binary.BigEndian.Uint32(prefix[3:])) + overhead
	if prefix[0] != typeHeader || size > maxRepair {
		r.pass = size
		return nil
	}
	r.buffer = slices.Grow(r.buffer[:0], int(size))[:size]
	if _, err := io.ReadFull(r.in, r.buffer); err != nil {
		return err
	}
	r.repaired = repair(r.buffer, cmp.Or(int(r.frameMax.Load()), maxRepair))
	return nil
}

// Property flags, in the order of the properties.
const (
	flagContentType = 0x80 >> iota
	flagContentEncoding
	flagHeaders
)

// repair returns a content header frame with a readable table. It may modify frame.
func repair(frame []byte, frameMax int) []byte {
	// The flags follow the class, the weight and the body size.
	const flagsAt = prefixSize + 12
	at := flagsAt + 2
	if len(frame) < at || frame[flagsAt]&flagHeaders == 0 {
		return frame
	}
	for _, flag := range []byte{flagContentType, flagContentEncoding} {
		if frame[flagsAt]&flag != 0 && at < len(frame) {
			at += 1 + int(frame[at])
		}
	}
	end := len(frame) - 1
	size := longSize(frame[min(at, end):end])
	if size == 0 {
		return frame
	}
	table := frame[at+4 : at+size]
	if len(frame) <= frameMax && readable(table, 'F', 0) {
		return frame
	}
	table = rebuild(table, frameMax-len(frame)+len(table))
	out := slices.Concat(frame[:at+4], table, frame[at+size:])
	binary.BigEndian.PutUint32(out[at:], uint32(len(table)))
	binary.BigEndian.PutUint32(out[3:], uint32(len(out)-overhead))
	return out
}
