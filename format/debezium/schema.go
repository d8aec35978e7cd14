package debezium

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"

	"github.com/goconsumer/consumer/format/internal/decimal"
	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/engineapi/bounds"
)

// Kafka Connect's names of the types whose JSON is base64 of an unscaled integer.
const (
	fixedDecimal    = "org.apache.kafka.connect.data.Decimal"
	variableDecimal = "io.debezium.data.VariableScaleDecimal"
)

// withoutSchema returns the payload of {"schema": …, "payload": …}, with its decimals as strings such
// as "19.99". It returns any other value unchanged.
func withoutSchema(value []byte) ([]byte, error) {
	var schema, payload []byte
	for name, member := range rawjson.Members(value) {
		switch name {
		case "schema":
			schema = member
		case "payload":
			payload = member
		default:
			return value, nil
		}
	}
	switch {
	case schema == nil || payload == nil:
		return value, nil
	case !hasDecimals(schema):
		return payload, nil
	case rawjson.DeeperThan(value, bounds.MaxNesting):
		return nil, fmt.Errorf("it is nested more than %d levels deep", bounds.MaxNesting)
	}
	w := writer{limit: 4*len(value) + 1<<20}
	err := w.write(typeOf(schema), payload)
	return w.out, err
}

func hasDecimals(schema []byte) bool { return bytes.Contains(schema, []byte(`Decimal"`)) }

// valueType is the part of a schema that leads to decimals. It is nil for a value without any.
type valueType struct {
	// name is the name of the type. Only fixedDecimal and variableDecimal matter.
	name string
	// scale is the number of decimal places of a fixedDecimal.
	scale string
	// fields has the types of a struct's fields.
	fields map[string]*valueType
	// items is the type of an array's elements or of a map's values.
	items *valueType
}

func typeOf(schema []byte) *valueType {
	if !hasDecimals(schema) {
		return nil
	}
	t := &valueType{}
	for name, value := range rawjson.Members(schema) {
		switch name {
		case "name":
			t.name = rawjson.Text(value)
		case "parameters":
			t.scale = rawjson.Text(rawjson.At(value, "scale"))
		case "items", "values":
			t.items = typeOf(value)
		case "fields":
			t.fields = map[string]*valueType{}
			for field := range rawjson.Elements(value) {
				if fieldType := typeOf(field); fieldType != nil {
					t.fields[rawjson.Text(rawjson.At(field, "field"))] = fieldType
				}
			}
		}
	}
	return t
}

// writer copies a value and converts its decimals.
type writer struct {
	out   []byte
	limit int // a large scale makes a long text out of a few bytes
}

func (w *writer) write(t *valueType, value []byte) error {
	switch {
	case len(w.out) > w.limit:
		return errors.New("its decimals are too long")
	case t == nil:
		w.out = append(w.out, value...)
		return nil
	case t.name == fixedDecimal && value[0] == '"':
		// With decimal.format=NUMERIC the value is a number instead, and needs no conversion.
		return w.writeDecimal(value, t.scale)
	case t.name == variableDecimal && value[0] == '{':
		return w.writeDecimal(rawjson.At(value, "value"), rawjson.Text(rawjson.At(value, "scale")))
	case value[0] == '{':
		return w.writeObject(t, value)
	case value[0] == '[':
		return w.writeArray(t, value)
	}
	w.out = append(w.out, value...)
	return nil
}

func (w *writer) writeObject(t *valueType, object []byte) error {
	w.out = append(w.out, '{')
	for name, value := range rawjson.Members(object) {
		w.out = rawjson.AppendMember(w.out, name, nil)
		if err := w.write(cmp.Or(t.fields[name], t.items), value); err != nil {
			return err
		}
	}
	w.out = append(w.out, '}')
	return nil
}

func (w *writer) writeArray(t *valueType, array []byte) error {
	w.out = append(w.out, '[')
	separator := ""
	for value := range rawjson.Elements(array) {
		w.out = append(w.out, separator...)
		separator = ","
		if err := w.write(t.items, value); err != nil {
			return err
		}
	}
	w.out = append(w.out, ']')
	return nil
}

// writeDecimal converts a big-endian two's complement integer in base64.
func (w *writer) writeDecimal(encoded []byte, scaleText string) error {
	scale, err := strconv.ParseInt(scaleText, 10, 64)
	if err != nil {
		return errors.New("a decimal has no scale")
	}
	if !rawjson.IsNull(encoded) && encoded[0] != '"' {
		// The value is already a number.
		w.out = append(w.out, encoded...)
		return nil
	}
	unscaled, err := base64.StdEncoding.DecodeString(rawjson.Text(encoded))
	if err != nil || len(unscaled) == 0 {
		return errors.New("a decimal is not base64")
	}
	w.out, err = decimal.Append(w.out, unscaled, scale)
	return err
}
