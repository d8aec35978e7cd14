package jobmeta

import (
	"context"
	"errors"
	"fmt"
	"strings"
)

// CheckMappedName returns an error unless a format.Mapping may set the meta member. The error continues a
// sentence that starts with the name.
func CheckMappedName(name string) error {
	switch name {
	case "":
		return errors.New("must not be empty")
	case "dueAt":
		// A mapped dueAt delays the job.
		return nil
	case "uniqueKey", "uniqueForMs", "uniqueUntil", "debounceKey", "debounceMs", "debounceMaxMs":
		return fmt.Errorf("must not be %s, which only works when consumer publishes a job; use idempotencyKey to drop duplicates", name)
	}
	if strings.HasPrefix(name, "workflow") {
		return errors.New("must not start with workflow, because consumer writes those members itself")
	}
	if IsReserved(name) || name == "publishId" {
		return fmt.Errorf("must not be %s, which consumer writes itself", name)
	}
	return nil
}

type missingKey struct{}

// OnMissing returns a context with which a format.Mapping calls report for each id or meta member whose source has
// no value in the message.
func OnMissing(ctx context.Context, report func(field, source string)) context.Context {
	return context.WithValue(ctx, missingKey{}, report)
}

// ReportMissing calls the function of OnMissing, if ctx has one.
func ReportMissing(ctx context.Context, field, source string) {
	if report, ok := ctx.Value(missingKey{}).(func(field, source string)); ok {
		report(field, source)
	}
}
