package table

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// expiryColumn has the time from which a row is gone.
const expiryColumn = "expires_at"

// definition is a table without its Go type. It does not change once its package is initialized.
type definition struct {
	name    string
	rowType reflect.Type
	columns []column // one for each field
	key     []column
	expiry  *column  // nil if rows do not expire
	indexes []*index // the first is the primary key
	sql     rowStatements
}

type index struct {
	table *definition
	// position is the index of this one in table.indexes.
	position int
	columns  []column // they include the key
}

func define(name string, rowType reflect.Type) *definition {
	t := &definition{name: name, rowType: rowType}
	for i := range rowType.NumField() {
		field := rowType.Field(i)
		columnName, option, _ := strings.Cut(field.Tag.Get("db"), ",")
		c := column{name: columnName, field: i, kind: kindOf(field.Type), inKey: option == "key"}
		if columnName == "" || c.kind == "" || !field.IsExported() {
			panic(fmt.Sprintf("table %s: field %s must be exported, and have a db tag and a supported type", name, field.Name))
		}
		t.columns = append(t.columns, c)
		if c.inKey {
			t.key = append(t.key, c)
		}
		if columnName == expiryColumn {
			t.expiry = &c
		}
	}
	if len(t.key) == 0 {
		panic("table " + name + " has no key")
	}
	t.addIndex(nil)
	t.sql = newRowStatements(t)
	return t
}

func (t *definition) addIndex(names []string) *index {
	added := &index{table: t, position: len(t.indexes)}
	for _, name := range names {
		at := slices.IndexFunc(t.columns, func(c column) bool { return c.name == name })
		if at < 0 {
			panic("table " + t.name + " has no column " + name)
		}
		added.columns = append(added.columns, t.columns[at])
	}
	for _, c := range t.key {
		if !slices.Contains(names, c.name) {
			added.columns = append(added.columns, c)
		}
	}
	t.indexes = append(t.indexes, added)
	return added
}

// cutTimes gives the times of a row the precision that they have in PostgreSQL.
func (t *definition) cutTimes(row reflect.Value) {
	for _, c := range t.columns {
		field := row.Field(c.field)
		switch c.kind {
		case kindTime:
			at := field.Addr().Interface().(*time.Time)
			*at = cutTime(*at)
		case kindDuration:
			field.SetInt(int64(time.Duration(field.Int()).Truncate(time.Microsecond)))
		}
	}
}

func cutTime(at time.Time) time.Time {
	if at.IsZero() {
		return time.Time{}
	}
	return time.UnixMicro(at.UnixMicro())
}

func (t *definition) hasExpired(row any, now time.Time) bool {
	if t.expiry == nil {
		return false
	}
	at := timeOf(reflect.ValueOf(row).Field(t.expiry.field))
	return !at.IsZero() && !at.After(now)
}

// keyOf returns the position of a row in the primary key.
func (t *definition) keyOf(row any) string {
	key, _ := t.indexes[0].positionOf(row)
	return key
}

// positionOf returns a text that sorts as the row does in the index.
func (i *index) positionOf(row any) (position string, listed bool) {
	fields := reflect.ValueOf(row)
	text := make([]byte, 0, 96)
	for _, c := range i.columns {
		value := fields.Field(c.field)
		if c.isNullable() && timeOf(value).IsZero() {
			return "", false
		}
		text = c.appendOrdered(text, value)
	}
	return string(text), true
}

// bounds returns the first position of a range, and the first one after it.
func (i *index) bounds(r Range) (low, high string) {
	var prefix []byte
	for n, value := range r.Equal {
		prefix = i.columns[n].appendOrdered(prefix, reflect.ValueOf(value))
	}
	with := func(value any) string {
		return string(i.columns[len(r.Equal)].appendOrdered(slices.Clip(prefix), reflect.ValueOf(value)))
	}
	low, high = string(prefix), string(prefix)+afterValues
	if r.From != nil {
		low = max(low, with(r.From))
	}
	if r.After != nil {
		low = max(low, with(r.After)+afterValues)
	}
	if r.To != nil {
		high = min(high, with(r.To)+afterValues)
	}
	if r.Before != nil {
		high = min(high, with(r.Before))
	}
	return low, high
}
