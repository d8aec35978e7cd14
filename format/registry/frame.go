package registry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/format/registry/internal/plain"
)

// A message names its schema in a prefix of the data, or else in a header that holds only the prefix:
//
//	0, a big-endian id of 4 bytes    or, in a header:    1, a GUID of 16 bytes
//
// For Protobuf, the prefix continues with the indexes of the message type.
const (
	valueHeader = "__value_schema_id"
	keyHeader   = "__key_schema_id"

	idPrefixSize   = 5
	guidPrefixSize = 17
)

// schemaID is a number or a GUID. A number is unique only within a context of the registry, which finds
// the context by the subject.
type schemaID struct {
	number uint32
	guid   [16]byte
	isGUID bool
	// topic is empty for a message that is not from Kafka.
	topic string
	isKey bool
}

// subject returns the name that Confluent's serializers use by default, or "".
func (id schemaID) subject() string {
	switch {
	case id.topic == "":
		return ""
	case id.isKey:
		return id.topic + "-key"
	}
	return id.topic + "-value"
}

func (id schemaID) String() string {
	if id.isGUID {
		return plain.UUID(id.guid)
	}
	return strconv.FormatUint(uint64(id.number), 10)
}

// frame is a body or key, split into its parts.
type frame struct {
	id       schemaID
	inHeader bool
	indexes  []byte // the rest of the header; without a header, indexes are at the start of data
	data     []byte
}

var errNoPrefix = errors.New("the body has no schema id: its first byte is not 0, and there is no " + valueHeader + " header")

// readFrame splits the body or key of m. header is the name of the header that may hold its prefix.
func readFrame(m *core.Origin, data []byte, header string) (frame, error) {
	f, err := splitFrame(data, m.Headers, header)
	f.id.isKey = header == keyHeader
	if _, isRecord := m.Properties.Find("offset"); isRecord {
		f.id.topic = m.Route
	}
	return f, err
}

func splitFrame(data []byte, headers core.Fields, header string) (frame, error) {
	if field, ok := headers.Find(header); ok {
		return readHeader(field, data)
	}
	switch {
	case len(data) > 0 && data[0] != 0:
		return frame{}, errNoPrefix
	case len(data) < idPrefixSize:
		return frame{}, errTooShort
	}
	return frame{id: numberIn(data), data: data[idPrefixSize:]}, nil
}

var errTooShort = errors.New("the body is too short for a schema id")

func readHeader(header core.Field, data []byte) (frame, error) {
	f := frame{inHeader: true, data: data}
	prefix := header.Value
	switch {
	case len(prefix) >= idPrefixSize && prefix[0] == 0:
		f.id = numberIn(prefix)
		f.indexes = prefix[idPrefixSize:]
	case len(prefix) >= guidPrefixSize && prefix[0] == 1:
		f.id = schemaID{guid: [16]byte(prefix[1:]), isGUID: true}
		f.indexes = prefix[guidPrefixSize:]
	default:
		return frame{}, fmt.Errorf("the header %s holds no schema id", header.Name)
	}
	return f, nil
}

func numberIn(prefix []byte) schemaID { return schemaID{number: binary.BigEndian.Uint32(prefix[1:])} }
