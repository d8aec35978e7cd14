package logbuffer

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"
)

// reader takes a while for each line, and reads none before open is closed.
type reader struct {
	open  chan struct{}
	pause time.Duration
	// seen has the first byte of each line.
	seen []byte
}

func (r *reader) Write(line []byte) (int, error) {
	<-r.open
	time.Sleep(r.pause)
	r.seen = append(r.seen, line[0])
	return len(line), nil
}

func isVital(line []byte) bool { return line[0] == '!' }

// writeEach writes a line for each letter. Four of them fill the buffer.
func writeEach(w *Writer, letters string) {
	for _, letter := range []byte(letters) {
		w.Write(bytes.Repeat([]byte{letter}, capacity/4))
	}
}

func TestLineIsWrittenWhenWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{open: make(chan struct{}), pause: stallTime / 2}
		close(r.open)
		writeEach(New(r, isVital), "abcdefghij")
		if string(r.seen) != "abcdefghij" {
			t.Errorf("got %s", r.seen)
		}
	})
}

func TestLinesAreDroppedOnlyDuringAStallAndVitalOnesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &reader{open: make(chan struct{}), pause: stallTime / 2}
		w := New(r, isVital)
		dropped := 0
		w.OnDrop(func() { dropped++ })
		began := time.Now()
		writeEach(w, "abcdef!!g!!!")
		w.Flush()
		if time.Since(began) != stallTime {
			t.Errorf("the stall has cost %s", time.Since(began))
		}
		close(r.open)
		time.Sleep(stallTime)
		writeEach(w, "hijklmn")
		w.Flush()
		if string(r.seen) != "abcd!!!!hijklmn" || dropped != 4 {
			t.Errorf("got %s, and %d are dropped", r.seen, dropped)
		}
	})
}
