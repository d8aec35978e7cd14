package broker

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
)

// This file has the part of RESP3 that a trackingConn needs.

var errProtocol = errors.New("the server sent an unexpected reply")

// message is a reply or a push, with nested arrays flattened.
type message struct {
	isPush bool
	number int64
	texts  []string
	err    error // an error reply
}

// errorReply implements goredis.Error.
type errorReply string

func (e errorReply) Error() string { return string(e) }
func (errorReply) RedisError()     {}

func encodeCommand(words []string) []byte {
	out := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		out = fmt.Appendf(out, "$%d\r\n%s\r\n", len(word), word)
	}
	return out
}

func readMessage(in *bufio.Reader) (m message, err error) {
	for missing := int64(1); missing > 0; missing-- {
		line, err := in.ReadSlice('\n')
		if err != nil {
			return m, err
		}
		kind := line[0]
		if kind == '_' {
			// A null adds nothing to the message.
			continue
		}
		value := strings.TrimSuffix(string(line[1:]), "\r\n")
		n, notNumber := strconv.ParseInt(value, 10, 32)
		switch {
		case kind == '+':
			m.texts = append(m.texts, value)
		case kind == '-':
			m.err = errorReply(value)
		case notNumber != nil:
			return m, errProtocol
		case kind == ':':
			m.number = n
		case kind == '*' || kind == '>':
			m.isPush = m.isPush || kind == '>'
			missing += max(n, 0)
		case kind != '$':
			return m, errProtocol
		case n >= 0:
			text, err := readBlob(in, n)
			if err != nil {
				return m, err
			}
			m.texts = append(m.texts, text)
		}
	}
	return m, nil
}

// readBlob allocates only for the bytes that arrive.
func readBlob(in *bufio.Reader, length int64) (string, error) {
	blob, err := io.ReadAll(io.LimitReader(in, length))
	if err == nil {
		_, err = in.Discard(len("\r\n"))
	}
	return string(blob), err
}
