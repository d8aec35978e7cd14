package consumer

import (
	"encoding/json"
	"errors"
	"reflect"
	"strconv"
	"testing"
	"time"
)

func TestConversionsKeepEveryField(t *testing.T) {
	t.Parallel()
	for _, convert := range []any{
		queueOverviewOf, failureReportOf, statusSummaryOf, scheduleStatusOf, workflowPageOf, stepStatusOf,
		internalSchedule, internalScheduleQuery, internalWorkflowQuery, internalStepQuery,
	} {
		from := reflect.New(reflect.TypeOf(convert).In(0)).Elem()
		fillDistinctly(from, new(0))
		for _, from := range []reflect.Value{from, reflect.Zero(from.Type())} {
			to := reflect.ValueOf(convert).Call([]reflect.Value{from})[0]
			if got, want := jsonOf(t, to), jsonOf(t, from); got != want {
				t.Errorf("%s is encoded as\n%s\nand %s as\n%s", to.Type(), got, from.Type(), want)
			}
			// JSON leaves out some fields.
			for _, field := range reflect.VisibleFields(from.Type()) {
				if field.Tag.Get("json") == "-" && !to.FieldByName(field.Name).Equal(from.FieldByIndex(field.Index)) {
					t.Errorf("%s lacks %s", to.Type(), field.Name)
				}
			}
		}
	}
}

func jsonOf(t *testing.T, v reflect.Value) string {
	text, err := json.Marshal(v.Interface())
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

// fillDistinctly gives each exported field below v a value that is not zero, and that differs from the others where it can.
func fillDistinctly(v reflect.Value, count *int) {
	*count++
	text := strconv.Itoa(*count)
	switch kind := v.Kind(); {
	case !v.CanSet():
		return
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(int64(*count), 0)))
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		v.SetBytes([]byte(text))
	case kind == reflect.Interface:
		v.Set(reflect.ValueOf(errors.New(text)))
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fillDistinctly(v.Field(i), count)
		}
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillDistinctly(v.Elem(), count)
	case kind == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fillDistinctly(v.Index(0), count)
	case kind == reflect.Map:
		key, value := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillDistinctly(key, count)
		fillDistinctly(value, count)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, value)
	case kind == reflect.String:
		v.SetString(text)
	case kind == reflect.Bool:
		v.SetBool(true)
	default:
		v.Set(reflect.ValueOf(*count).Convert(v.Type()))
	}
}
