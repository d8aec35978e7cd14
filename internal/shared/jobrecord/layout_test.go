package jobrecord

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/goconsumer/consumer/internal/base/codec"
	"github.com/goconsumer/consumer/internal/testenv"
)

// recordV1 is a stored record. Later releases must still read it.
const recordV1 = "\x01" + "\x0e\x12\x02\x08" + "\x02\x06\x32\x02\x13" + "\x02p\x02t\x08dead\x02e\x02r" + "\x021\x022\x023" +
	"\x02\x04\x06\x08\x0a\x0c" + "\x0e\x10\x12\x14" + "\x12" + "\x14\x04" + "\x02\x12" + "\x02\x02\x04\x02w\x08dead\x02e\x08\x0c"

func TestRecordFormatVersion1(t *testing.T) {
	t.Parallel()
	at := func(micros int64) time.Time { return time.UnixMicro(micros).UTC() }
	want := Record{
		Summary: Summary{
			Seq: 7, Process: "p", Type: "t", State: StateDead, Priority: -10, Error: "e", Reason: "r", Cancelled: true,
			Result: []byte("1"), Progress: Progress{1, 4, 25, []byte("2")}, Attempt: 1, MaxAttempts: 3,
			CreatedAt: at(1), UpdatedAt: at(2), RunAt: at(3), StartedAt: at(4), FailedAt: at(5), FinishedAt: at(6),
			Attempts: []Attempt{{1, "w", at(4), at(6), "dead", "e", 2}},
		},
		CancelBelow: 10, Reports: 2, EarlierResult: []byte("3"), Revision: 9, Step: 1, HasPayload: true, Outstanding: []int64{9},
		StepAt: at(7), Due: at(8), MarkerUntil: at(9), LockedUntil: at(10),
	}
	var got Record
	testenv.Must(t, codec.Decode(recordV1, &got, RecordLayout))
	wantEqual(t, "record", got, want)
	for n := range len(recordV1) {
		err := codec.Decode(recordV1[:n], &Record{}, RecordLayout)
		wantEqual(t, "a cut record is unreadable", errors.Is(err, codec.ErrUnreadable), true)
	}
}

func TestCancellationWithoutAPublishListCoversLowerRevisions(t *testing.T) {
	t.Parallel()
	n, err := Decode("j", recordV1)
	testenv.Must(t, err)
	wantEqual(t, "floor", n.Marker().Floor, 10)
	wantEqual(t, "base layout", string(n.Encode()[:len(recordV1)]), recordV1)
}

// withErrors returns recordV1 with other texts, in their stored form, for the errors of the record and of its attempt.
func withErrors(ofRecord, ofAttempt string) string {
	return strings.NewReplacer("\x02e\x02r", ofRecord+"\x02r", "\x02e\x08\x0c", ofAttempt+"\x08\x0c").Replace(recordV1)
}

const longError = "connect to the warehouse: timeout"

func TestBothFormsOfARepeatedErrorAreRead(t *testing.T) {
	t.Parallel()
	const whole, first, second = "\x42" + longError, "\x01", "\x03"
	for _, stored := range []string{withErrors(whole, whole), withErrors(whole, first)} {
		n, err := Decode("j", stored)
		testenv.Must(t, err)
		wantEqual(t, "errors", []string{n.First().Error, n.First().Attempts[0].Error}, []string{longError, longError})
	}
	for _, damaged := range []string{withErrors(whole, second), withErrors(first, whole)} {
		_, err := Decode("j", damaged)
		wantEqual(t, "a repeat of no text is unreadable", errors.Is(err, codec.ErrUnreadable), true)
	}
}

func TestAnEntryHasOneCopyOfEachError(t *testing.T) {
	t.Parallel()
	n, err := Decode("j", recordV1)
	testenv.Must(t, err)
	texts := []string{longError + " in one place", "", longError + " in another", "short"}
	r := n.First()
	r.Error = texts[0]
	r.Attempts = nil
	for i := range maxAttempts {
		r.Attempts = append(r.Attempts, Attempt{Number: i + 1, Error: texts[i%len(texts)]})
	}
	encoded := string(n.Encode())
	wantEqual(t, "copies", strings.Count(encoded, longError), 2)
	read, err := Decode("j", encoded)
	testenv.Must(t, err)
	wantEqual(t, "record", read.First().Summary, r.Summary)
}

func FuzzEntryRoundTrip(f *testing.F) {
	f.Add(withErrors("\x42"+longError, "\x01"))
	f.Add(recordV1)
	f.Add(recordV1 + "\x00\x00\x00\x00" + "\x02\x02" + recordV1[1:] + "\x00\x00\x00\x00")
	f.Fuzz(func(t *testing.T, data string) {
		first, err := Decode("j", data)
		if err != nil {
			return
		}
		encoded := first.Encode()
		second, err := Decode("j", string(encoded))
		testenv.Must(t, err)
		wantEqual(t, "entry", second.Encode(), encoded)
	})
}

func wantEqual[T any](t *testing.T, name string, got, want T) {
	t.Helper()
	if !reflect.DeepEqual(got, want) {
		t.Errorf("%s: got %+v, want %+v", name, got, want)
	}
}
