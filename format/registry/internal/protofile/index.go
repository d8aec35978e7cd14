package protofile

import (
	"encoding/binary"
	"errors"
	"fmt"

	"google.golang.org/protobuf/reflect/protoreflect"
)

var (
	errIndexes   = errors.New("the message indexes are malformed")
	errNoMessage = errors.New("the message indexes name no message of the schema")
)

// Find returns the message type that data starts by naming, and the rest of data. The name is a count
// and that many indexes, of a top-level message and then of nested ones. A count of 0 stands for the
// first message. All are zigzag varints.
func (f *File) Find(data []byte) (message protoreflect.MessageDescriptor, rest []byte, err error) {
	count, size := binary.Varint(data)
	if size <= 0 || count < 0 {
		return nil, nil, errIndexes
	}
	rest = data[size:]
	candidates := f.root.Messages()
	for range max(count, 1) { // the schema's depth ends a huge count
		var index int64
		if count > 0 {
			index, size = binary.Varint(rest)
			if size <= 0 {
				return nil, nil, errIndexes
			}
			rest = rest[size:]
		}
		if index < 0 || index >= int64(candidates.Len()) || candidates.Get(int(index)).IsMapEntry() {
			return nil, nil, errNoMessage
		}
		message = candidates.Get(int(index))
		candidates = message.Messages()
	}
	return message, rest, nil
}

// Named returns a message type of the file or of its imports.
func (f *File) Named(name protoreflect.FullName) (protoreflect.MessageDescriptor, error) {
	found, _ := f.files.FindDescriptorByName(name)
	message, ok := found.(protoreflect.MessageDescriptor)
	if !ok {
		return nil, fmt.Errorf("the latest schema has no message %s", name)
	}
	return message, nil
}
