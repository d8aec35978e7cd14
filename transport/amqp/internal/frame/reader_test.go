package frame

import (
	"encoding/binary"
	"strings"
	"testing"
	"testing/iotest"
)

func long(content string) string {
	return string(binary.BigEndian.AppendUint32(nil, uint32(len(content)))) + content
}

// headerFrame has a content type, the table and a delivery mode.
func headerFrame(table string) string {
	return "\x02\x00\x01" + long("\x00\x3c\x00\x0012345678\xb0\x00\x04json"+long(table)+"\x02") + "\xce"
}

func nested(depth int) string {
	value := "V"
	for range depth {
		value = "A" + long(value)
	}
	return value
}

func TestReaderRepairsOnlyUnreadableHeaders(t *testing.T) {
	const count = "\x10x-delivery-countl12345678"
	wide := long(strings.Repeat("V", maxElements+1))
	for name, c := range map[string]struct{ table, want string }{
		"text that looks like a type": {"\x01LS" + long("L"), "\x01LS" + long("L")},
		"type L":                      {"\x02tsL12345678", "\x02tsl12345678"},
		"nested type L":               {"\x01aA" + long("F"+long("\x01bL12345678")), "\x01aA" + long("F"+long("\x01bl12345678"))},
		"deepest readable":            {"\x01a" + nested(maxDepth), "\x01a" + nested(maxDepth)},
		"too deep":                    {"\x01a" + nested(maxDepth+1), "\x01ax" + nested(maxDepth + 1)[1:]},
		"too wide":                    {"\x01aA" + wide, "\x01ax" + wide},
		"too many":                    {strings.Repeat("\x01aV", maxElements) + count, count + strings.Repeat("\x01aV", maxElements-1)},
		"too large":                   {"\x01aS" + long(strings.Repeat("a", 1<<16)) + "\x01bV" + count, count + "\x01bV"},
		"unknown type":                {"\x01aV\x01b?", "\x01aV"},
	} {
		body := "\x03\x00\x01" + long(headerFrame("\x02tsL12345678")) + "\xce" // must pass unchanged
		r := NewReader(iotest.OneByteReader(strings.NewReader(body + headerFrame(c.table) + body)))
		r.SetFrameMax(1 << 16)
		if err := iotest.TestReader(r, []byte(body+headerFrame(c.want)+body)); err != nil {
			t.Errorf("%s: %.300s", name, err)
		}
	}
}

func FuzzRepair(f *testing.F) {
	for _, seed := range []string{"", "\x02tsL12345678", "\x01a" + nested(40), "\x01aS\xff\xff\xff\xff", headerFrame("\x01aV")[:27]} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, input string) {
		const frameMax = 256
		repair([]byte(input), frameMax) // arbitrary bytes must not panic
		out := repair([]byte(headerFrame(input)), frameMax)
		table := out[len(headerFrame(""))-2 : len(out)-2]
		if len(out) > frameMax || string(out) != headerFrame(string(table)) || !readable(table, 'F', 0) {
			t.Errorf("repaired frame %q", out)
		}
	})
}
