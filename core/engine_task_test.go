package core

import (
	"reflect"
	"testing"
)

// The fetcher's goroutine allocates both for every job, and it limits the rate of a Kafka drain.
func TestTaskAndDeliveryStayInTheirSizeClasses(t *testing.T) {
	t.Parallel()
	const header = 8 // The allocator adds it to an object of over 512 bytes.
	for kind, most := range map[reflect.Type]uintptr{reflect.TypeFor[task](): 896 - header, reflect.TypeFor[Delivery](): 256} {
		if kind.Size() > most {
			t.Errorf("%s has %d bytes, want at most %d: put rarely used fields behind a pointer", kind, kind.Size(), most)
		}
	}
}
