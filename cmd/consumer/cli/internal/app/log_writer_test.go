package app

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"
)

// slowReader takes a while for each line, and reads none before open is closed.
type slowReader struct {
	open  chan struct{}
	pause time.Duration
	// seen has the first byte of each line.
	seen []byte
}

func (r *slowReader) Write(line []byte) (int, error) {
	<-r.open
	time.Sleep(r.pause)
	r.seen = append(r.seen, line[0])
	return len(line), nil
}

func isVital(line []byte) bool { return line[0] == '!' }

// writeEach writes a line for each letter. Four of them fill the buffer.
func writeEach(w *bufferedLog, letters string) {
	for _, letter := range []byte(letters) {
		w.Write(bytes.Repeat([]byte{letter}, logCapacity/4))
	}
}

func TestLogLineIsWrittenWhenWriteReturns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &slowReader{open: make(chan struct{}), pause: logStallTime / 2}
		close(r.open)
		writeEach(newBufferedLog(r, isVital), "abcdefghij")
		if string(r.seen) != "abcdefghij" {
			t.Errorf("got %s", r.seen)
		}
	})
}

func TestLogLinesAreDroppedOnlyDuringAStallAndVitalOnesLast(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &slowReader{open: make(chan struct{}), pause: logStallTime / 2}
		w := newBufferedLog(r, isVital)
		dropped := 0
		w.OnDrop(func() { dropped++ })
		began := time.Now()
		writeEach(w, "abcdef!!g!!!")
		w.Flush()
		if time.Since(began) != logStallTime {
			t.Errorf("the stall has cost %s", time.Since(began))
		}
		close(r.open)
		time.Sleep(logStallTime)
		writeEach(w, "hijklmn")
		w.Flush()
		if string(r.seen) != "abcd!!!!hijklmn" || dropped != 4 {
			t.Errorf("got %s, and %d are dropped", r.seen, dropped)
		}
	})
}
