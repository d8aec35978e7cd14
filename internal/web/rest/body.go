package rest

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/danielgtaylor/huma/v2"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/feature/tracking/track"
)

// These limits bound the memory of validation, which may create an error for each value.
const (
	maxBodyValues = 50_000
	// maxElements limits one array or object. It is above the limit of every route, except for lists of ids.
	maxElements = 2000
)

// marshalBody writes a response, which curl may print to a terminal.
func marshalBody(w io.Writer, body any) error {
	return huma.DefaultJSONFormat.Marshal(rawjson.TerminalWriter(clientWriter{w}), body)
}

// clientWriter ignores a client that went away. After such an error, huma would send a second status.
type clientWriter struct{ w io.Writer }

func (c clientWriter) Write(data []byte) (int, error) {
	_, _ = c.w.Write(data)
	return len(data), nil
}

// unmarshalBody is json.Unmarshal for requests. It accepts 100.0 for 100 and [] for an empty
// meta, as Python and PHP write them. Users' data keeps its bytes.
func unmarshalBody(data []byte, into any) error {
	if !json.Valid(data) {
		// Unmarshal describes the syntax error.
		return json.Unmarshal(data, into)
	}
	_, validating := into.(*any) // huma decodes twice, and validates the first result
	n := normalizer{in: data, decoder: json.NewDecoder(bytes.NewReader(data)), omitData: validating}
	n.decoder.UseNumber()
	if err := n.value(""); err != nil {
		return err
	}
	if n.copied > 0 {
		data = slices.Concat(n.out, data[n.copied:])
	}
	return explainType(json.Unmarshal(data, into))
}

// explainType replaces an error that names Go's types.
func explainType(err error) error {
	wrong, ok := errors.AsType[*json.UnmarshalTypeError](err)
	switch {
	case !ok:
		return err
	case strings.HasPrefix(wrong.Value, "number "): // The value follows only if the member takes other numbers.
		return fmt.Errorf("%s is out of range, or is not a whole number", cmp.Or(wrong.Field, "a number"))
	}
	return fmt.Errorf("%s cannot be a JSON %s", cmp.Or(wrong.Field, "the body"), wrong.Value)
}

// normalizer replaces single values in a valid JSON text.
type normalizer struct {
	in, out []byte
	copied  int // out replaces in[:copied]
	decoder *json.Decoder
	values  int
	// omitData leaves out users' data, which can take 50 times its size when it is decoded into maps.
	omitData bool
}

// value reads the next value. name is its lower-case key, or empty in an array.
func (n *normalizer) value(name string) error {
	n.values++
	if n.values > maxBodyValues {
		return fmt.Errorf("the body has more than %d values outside its payloads", maxBodyValues)
	}
	if name == "payload" || name == "data" || name == "result" {
		return n.userData()
	}
	token, err := n.decoder.Token()
	switch token := token.(type) {
	case json.Delim:
		return n.container(name, token)
	case json.Number:
		if f, _ := token.Float64(); strings.ContainsAny(string(token), ".eE") && f == math.Trunc(f) && math.Abs(f) < 1<<53 {
			n.replace(n.offset()-len(token), strconv.FormatInt(int64(f), 10))
		}
	}
	return err
}

func (n *normalizer) container(name string, opening json.Delim) error {
	start, empty := n.offset()-1, !n.decoder.More()
	for i := 0; n.decoder.More(); i++ {
		if name == "ids" && i == track.MaxSelectedIDs {
			return fmt.Errorf("there are more than %d ids", track.MaxSelectedIDs)
		}
		if name != "ids" && i == maxElements {
			return fmt.Errorf("an array or object outside the payloads has more than %d elements", maxElements)
		}
		var key string
		if opening == '{' {
			token, _ := n.decoder.Token() // the text is valid
			key, _ = token.(string)
		}
		if name == "meta" {
			key = "data"
		}
		if err := n.value(strings.ToLower(key)); err != nil {
			return err
		}
	}
	_, err := n.decoder.Token()
	if empty && (name == "meta" || name == "options") {
		n.replace(start, "{}")
	}
	return err
}

func (n *normalizer) userData() error {
	var raw json.RawMessage
	err := n.decoder.Decode(&raw)
	if err == nil && n.omitData && string(raw) != "null" {
		n.replace(n.offset()-len(raw), "true") // the schema allows any value
	}
	return err
}

func (n *normalizer) offset() int { return int(n.decoder.InputOffset()) }

// replace puts text in the place of the input from start to the decoder's position.
func (n *normalizer) replace(start int, text string) {
	n.out = append(append(n.out, n.in[n.copied:start]...), text...)
	n.copied = n.offset()
}
