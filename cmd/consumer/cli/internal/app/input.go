package app

import (
	"context"
	"encoding/json"
	"io"
	"math"
	"os"
	"strings"

	"github.com/goconsumer/consumer/internal/base/rawjson"
	"github.com/goconsumer/consumer/internal/base/textfile"
	"github.com/goconsumer/consumer/internal/config"
)

// InputLimit bounds one entry of a job file and a payload file. It leaves room for
// indentation and for the dead-letter record around a job.
func InputLimit(process *config.Process) int { return 2*min(process.MaxSize, math.MaxInt/4) + 1<<20 }

// ReadPayload resolves --payload, which may be @FILE, or @- or - for stdin.
func ReadPayload(ctx context.Context, value string, stdin io.Reader, limit int) (string, error) {
	return ReadValue(ctx, "payload", value, stdin, limit, ", which follows from max_size")
}

// ReadValue is ReadPayload for any flag. origin continues the error about the limit.
func ReadValue(ctx context.Context, flag, value string, stdin io.Reader, limit int, origin string) (string, error) {
	name, isFile := strings.CutPrefix(value, "@")
	if !isFile && value != "-" {
		return strings.TrimPrefix(value, rawjson.BOM), nil // The shell's $(cat FILE) keeps it.
	}
	source := stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return "", UsageErrorf("--%s: %w", flag, err)
		}
		defer func() { _ = file.Close() }()
		source = file
	}
	text, err := Interruptible(ctx, func() ([]byte, error) { return io.ReadAll(io.LimitReader(textfile.NewReader(source), int64(limit)+1)) })
	if len(text) > limit {
		return "", UsageErrorf("--%s=%s is longer than the limit of %d bytes%s", flag, value, limit, origin)
	}
	return string(text), err
}

// Interruptible waits for read, which cannot be cancelled, until ctx ends. The goroutine
// stays behind only when the program is about to exit.
func Interruptible[T any](ctx context.Context, read func() (T, error)) (T, error) {
	var value, zero T
	done := make(chan error, 1)
	go func() {
		var err error
		value, err = read()
		done <- err
	}()
	select {
	case err := <-done:
		return value, err
	case <-ctx.Done():
		return zero, context.Cause(ctx)
	}
}

// MetaValue returns text as raw JSON for meta keys that take a number or object, if it is
// valid JSON. Otherwise it returns the string.
func MetaValue(key, text string) any {
	switch key {
	case "priority", "timeoutMs", "deadline", "backoff", "crashes", "deferred", "replayed", "debounceMs", "debounceMaxMs":
		if json.Valid([]byte(text)) {
			return json.RawMessage(text)
		}
	}
	return text
}
