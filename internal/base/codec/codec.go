// Package codec reads and writes the values that tracking stores. A value is a version byte
// followed by its fields in a fixed order, as varints and length-prefixed strings. Every job is
// decoded and encoded on each write, so the format avoids reflection.
package codec

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

const formatVersion = 1

// Header starts every value.
const Header = string(rune(formatVersion))

// ErrUnreadable means that a value is damaged or has another format version.
var ErrUnreadable = errors.New("unreadable value")

// Codec reads or writes fields, so that one function defines both directions of a layout.
type Codec struct {
	reading bool
	in      string
	// pos is the offset of the next field. Reslicing in would cost a write barrier per field.
	pos     int
	out     []byte
	corrupt bool
	// longTexts are the texts that Repeatable has written or read in full.
	longTexts []string
}

// Encode appends a value to dst.
func Encode[T any](dst []byte, value *T, layout func(*Codec, *T)) []byte {
	c := Codec{out: append(dst, formatVersion)}
	layout(&c, value)
	return c.out
}

// Decode fills a zero value. It ignores data after the last field of the layout.
func Decode[T any](data string, value *T, layout func(*Codec, *T)) error {
	if data == "" {
		return ErrUnreadable
	}
	if data[0] != formatVersion {
		return fmt.Errorf("%w: it has format version %d, this program reads version %d", ErrUnreadable, data[0], formatVersion)
	}
	c := Codec{reading: true, in: data[1:]}
	layout(&c, value)
	if c.corrupt {
		return ErrUnreadable
	}
	return nil
}

// Reading reports whether the layout is called by Decode.
func (c *Codec) Reading() bool { return c.reading }

// Written returns the length of the output so far.
func (c *Codec) Written() int { return len(c.out) }

// AtEnd reports whether a value that is being read has no further fields.
func (c *Codec) AtEnd() bool { return c.reading && c.pos == len(c.in) }

// Continues reports whether a value has an optional part at its end. A writer says whether it needs that part.
func (c *Codec) Continues(isNeeded bool) bool {
	if c.reading {
		return !c.AtEnd()
	}
	return isNeeded
}

// Corrupt reports whether the input has turned out to be damaged.
func (c *Codec) Corrupt() bool { return c.corrupt }

// Length writes n, or reads a length that the remaining input can hold.
func (c *Codec) Length(n int) int {
	if !c.reading {
		c.writeVarint(int64(n))
		return n
	}
	n = int(c.readVarint())
	if n < 0 || n > len(c.in)-c.pos {
		c.corrupt = true
		return 0
	}
	return n
}

// Ints are varints.
func Ints[T ~int | ~int64](c *Codec, fields ...*T) {
	for _, field := range fields {
		if c.reading {
			*field = T(c.readVarint())
		} else {
			c.writeVarint(int64(*field))
		}
	}
}

// writeVarint is binary.AppendVarint on the output, without a write barrier for its result.
func (c *Codec) writeVarint(value int64) {
	n := uint64(value<<1 ^ value>>63)
	for ; n >= 0x80; n >>= 7 {
		c.out = append(c.out, byte(n)|0x80)
	}
	c.out = append(c.out, byte(n))
}

// readVarint is binary.Varint on the input, without a copy of it.
func (c *Codec) readVarint() int64 {
	var n uint64
	for shift := 0; c.pos < len(c.in) && shift < 64; shift += 7 {
		b := c.in[c.pos]
		c.pos++
		n |= uint64(b&0x7f) << shift
		if b < 0x80 {
			overflows := shift == 63 && b > 1
			c.corrupt = c.corrupt || overflows
			return int64(n>>1) ^ -int64(n&1)
		}
	}
	c.corrupt = true
	return 0
}

// Texts are bytes after their length. Empty JSON is read as nil.
func Texts[T ~string | json.RawMessage](c *Codec, fields ...*T) {
	for _, field := range fields {
		n := c.Length(len(*field))
		if n == 0 {
			continue
		}
		if c.reading {
			*field = T(c.in[c.pos : c.pos+n])
			c.pos += n
		} else {
			c.out = append(c.out, *field...)
		}
	}
}

// minLongText keeps Repeatable from searching for texts whose copies cost little.
const minLongText = 32

// Repeatable is Texts for a text that may recur in a value. A repeat of the nth long text is only the length -n.
func Repeatable(c *Codec, field *string) {
	if c.reading {
		start := c.pos
		earlier := -c.readVarint()
		if earlier > 0 && earlier <= int64(len(c.longTexts)) {
			*field = c.longTexts[earlier-1]
			return
		}
		c.pos = start
	} else if i := slices.Index(c.longTexts, *field); i >= 0 {
		c.writeVarint(-int64(i + 1))
		return
	}
	Texts(c, field)
	if len(*field) >= minLongText {
		c.longTexts = append(c.longTexts, *field)
	}
}

// Times are Unix microseconds, with 0 for the zero time.
func Times(c *Codec, fields ...*time.Time) {
	for _, field := range fields {
		switch {
		case c.reading:
			micros := c.readVarint()
			if micros != 0 {
				*field = time.UnixMicro(micros).UTC()
			}
		case field.IsZero():
			c.writeVarint(0)
		default:
			c.writeVarint(field.UnixMicro())
		}
	}
}

// Flags are the bits of one varint.
func Flags(c *Codec, fields ...*bool) {
	bits := 0
	for i, field := range fields {
		if *field {
			bits |= 1 << i
		}
	}
	Ints(c, &bits)
	for i, field := range fields {
		*field = bits&(1<<i) != 0
	}
}

// Items are the elements of a list after their number.
func Items[T any](c *Codec, list *[]T, layout func(*Codec, *T)) {
	n := c.Length(len(*list))
	if c.reading && n > 0 {
		*list = make([]T, n)
	}
	for i := range *list {
		layout(c, &(*list)[i])
	}
}
