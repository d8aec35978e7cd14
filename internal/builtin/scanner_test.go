package builtin

import (
	"bytes"
	"encoding/json"
	"fmt"
	"testing"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/errtext"
)

// FuzzReply checks that a reply on the last line is found after any output, with any error text.
func FuzzReply(f *testing.F) {
	for _, seed := range []string{"", "{", `{"a":`, `{"a":"\`, `{"status":"SUCCESS"}`, "[\n{},", "\ufeff}]\",:", "{\n\"a\":[\n"} {
		f.Add(seed, seed)
	}
	f.Fuzz(func(t *testing.T, noise, text string) {
		text = errtext.CutEnd(text, maxError)
		quoted, _ := json.Marshal(text)
		o := newOutput(t.Context())
		_, _ = fmt.Fprintf(o, "%s\n{\"error\":%s,\"status\":\"FAIL\"}\n", noise, quoted)
		if got := o.reply(t.Context()); !got.isObject || got.status != core.StatusFail || got.errorText != text {
			t.Errorf("got %+v", got)
		}
	})
}

func TestScannerKeepsABoundedPartOfALine(t *testing.T) {
	t.Parallel()
	var s scanner
	_, _ = s.Write(append([]byte(`{"error":"`), bytes.Repeat([]byte("x"), 3*maxMember)...))
	if kept := len(s.member) + len(s.line.text); kept > maxMember+4*maxText {
		t.Errorf("kept %d bytes", kept)
	}
}
