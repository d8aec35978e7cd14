package table

import (
	"encoding/binary"
	"math"
	"reflect"
	"time"

	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/pgsql"
)

// kind is the SQL type of a column.
type kind string

const (
	kindText     kind = "text"
	kindInteger  kind = "bigint"
	kindFloat    kind = "double precision"
	kindBool     kind = "boolean"
	kindBytes    kind = "bytea"
	kindTime     kind = "timestamptz"
	kindDuration kind = "interval"
)

// kindOf returns "" for a type that no column can have.
func kindOf(t reflect.Type) kind {
	switch t {
	case reflect.TypeFor[time.Time]():
		return kindTime
	case reflect.TypeFor[time.Duration]():
		return kindDuration
	case reflect.TypeFor[[]byte]():
		return kindBytes
	}
	return map[reflect.Kind]kind{
		reflect.String: kindText, reflect.Float64: kindFloat, reflect.Bool: kindBool,
		reflect.Int: kindInteger, reflect.Int64: kindInteger, reflect.Uint64: kindInteger,
	}[t.Kind()]
}

// zero returns an SQL literal.
func (k kind) zero() string {
	switch k {
	case kindText, kindBytes:
		return "''"
	case kindTime:
		return "'epoch'"
	default:
		return "'0'"
	}
}

type column struct {
	name  string
	field int
	kind  kind
	inKey bool
}

func (c column) isNullable() bool { return c.kind == kindTime && !c.inKey }

func timeOf(v reflect.Value) time.Time {
	at, _ := reflect.TypeAssert[time.Time](v)
	return at
}

func integerOf(v reflect.Value) int64 {
	if v.CanUint() {
		return int64(v.Uint())
	}
	return v.Int()
}

// Each value of a position starts with valueMark, so a position followed by afterValues sorts after
// all that start with it.
const valueMark, afterValues = "\x01", "\x02"

// appendOrdered appends bytes that sort as the value does in PostgreSQL.
func (c column) appendOrdered(text []byte, v reflect.Value) []byte {
	text = append(text, valueMark...)
	var number int64
	switch c.kind {
	case kindText:
		return append(append(text, pgsql.Text(v.String())...), 0) // a stored text has no NUL
	case kindInteger:
		number = integerOf(v)
	case kindTime:
		number = timeOf(v).UnixMicro()
	case kindDuration:
		number = time.Duration(v.Int()).Microseconds()
	case kindBool:
		if v.Bool() {
			number = 1
		}
	default:
		panic("a key or an index cannot have the column " + c.name)
	}
	return binary.BigEndian.AppendUint64(text, uint64(number^math.MinInt64))
}

// argument returns a value as the argument of a statement.
func (c column) argument(value any) any {
	v := reflect.ValueOf(value)
	switch c.kind {
	case kindText:
		return pgsql.Text(v.String())
	case kindInteger:
		return integerOf(v)
	}
	return value
}

// array returns the values that some rows have in the column, as the argument of a statement.
func (c column) array(rows []any) any {
	switch c.kind {
	case kindText:
		return collect(c, rows, func(v reflect.Value) string { return pgsql.Text(v.String()) })
	case kindInteger:
		return collect(c, rows, integerOf)
	case kindFloat:
		return collect(c, rows, reflect.Value.Float)
	case kindBool:
		return collect(c, rows, reflect.Value.Bool)
	case kindDuration:
		return collect(c, rows, func(v reflect.Value) time.Duration { return time.Duration(v.Int()) })
	case kindBytes:
		return collect(c, rows, func(v reflect.Value) []byte {
			if v.IsNil() { // it would be NULL
				return []byte{}
			}
			return v.Bytes()
		})
	}
	return collect(c, rows, func(v reflect.Value) *time.Time {
		at := timeOf(v)
		if at.IsZero() && c.isNullable() {
			return nil
		}
		return &at
	})
}

func collect[T any](c column, rows []any, convert func(reflect.Value) T) []T {
	return slicex.Map(rows, func(row any) T { return convert(reflect.ValueOf(row).Field(c.field)) })
}

// scanRow reads all columns of a table.
func (t *definition) scanRow(result pgsql.Row) (any, error) {
	row := reflect.New(t.rowType).Elem()
	targets := make([]any, len(t.columns))
	for i, c := range t.columns {
		switch c.kind {
		case kindTime:
			targets[i] = new(*time.Time)
		case kindText:
			targets[i] = new(string)
		case kindInteger:
			targets[i] = new(int64)
		default:
			targets[i] = row.Field(c.field).Addr().Interface()
		}
	}
	err := result.Scan(targets...)
	for i, c := range t.columns {
		setScanned(row.Field(c.field), targets[i])
	}
	return row.Interface(), err
}

func setScanned(field reflect.Value, target any) {
	switch target := target.(type) {
	case **time.Time:
		if *target != nil {
			field.Set(reflect.ValueOf(cutTime(**target)))
		}
	case *string:
		field.SetString(pgsql.FromText(*target))
	case *int64:
		if field.CanUint() {
			field.SetUint(uint64(*target))
		} else {
			field.SetInt(*target)
		}
	}
}
