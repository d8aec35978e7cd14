package builtin

import (
	"bytes"
	"context"
)

// output reads the whole output of one job: a command's stdout or an HTTP body.
type output struct {
	lines, objects       scanner // objects also reads pretty-printed JSON
	lastLine, lastObject line    // excluding progress and log reports
	unclosed             *line   // a reply that an unescaped newline has cut short
}

func newOutput(ctx context.Context) *output {
	o := &output{}
	o.lines.emit = func(l *line) {
		if !l.report(ctx) || l.hasStatus {
			o.addLine(*l)
		}
	}
	o.objects = scanner{multiline: true, emit: func(l *line) {
		if !l.isReport() || l.hasStatus {
			o.lastObject = *l
		}
	}}
	return o
}

func (o *output) addLine(l line) {
	o.lastLine = l
	closes := bytes.HasSuffix(bytes.TrimSpace(l.text), []byte("}"))
	switch {
	case l.isObject:
		o.unclosed = nil
	case l.decides() && !closes:
		o.unclosed = &l
	case closes && o.unclosed != nil:
		o.lastLine = *o.unclosed
		o.unclosed = nil
	}
}

func (o *output) Write(p []byte) (int, error) {
	_, _ = o.objects.Write(p) // a scanner never fails
	return o.lines.Write(p)
}

// reply ends the output, reports its result and returns its last line or object.
func (o *output) reply(ctx context.Context) *line {
	o.lines.flush()
	o.objects.flush()
	last := &o.lastLine
	if !last.isObject && o.lastObject.isObject {
		last = &o.lastObject
	}
	last.reportResult(ctx)
	return last
}
