package app

import (
	"context"
	"fmt"
	"io"
	"log/slog"
	"math"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/goconsumer/consumer/internal/feature/audit"
)

// ShowsPlainLog reports whether a person reads the stderr of a command that ends by itself, and has not asked
// for logs.
func (p Process) ShowsPlainLog(cmd *cobra.Command) bool {
	asksForLogs := cmd.Flags().Changed("log-format") || cmd.Flags().Changed("log-level")
	return IsTerminal(p.Stderr) && !KeepsRunning(cmd) && !asksForLogs
}

// PlainHandler writes the log as remarks for a person at a terminal.
func (p *Program) PlainHandler(cmd *cobra.Command) slog.Handler {
	h := plainHandler{out: p.LogWriter, program: p.Opts.Name, level: slog.LevelWarn}
	if CommandName(cmd) == "debug" {
		h.level = slog.LevelInfo // What a handler logs is a part of the result.
	}
	return h
}

// PlainHandler prints log records as remarks for a person, such as
// "consumer: warning: audit not stored: connection refused". It leaves out the audit entry of the
// command, which repeats its result.
type plainHandler struct {
	out     io.Writer
	program string
	level   slog.Level
	attrs   []slog.Attr
}

func (h plainHandler) Enabled(_ context.Context, level slog.Level) bool { return level >= h.level }

func (h plainHandler) WithGroup(string) slog.Handler { return h }

func (h plainHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	h.attrs = slices.Concat(h.attrs, attrs)
	return h
}

func (h plainHandler) Handle(_ context.Context, record slog.Record) error {
	if record.Message == "audit."+string(audit.KindChange) {
		return nil
	}
	parts := []string{h.program}
	if record.Level >= slog.LevelWarn {
		parts = append(parts, "warning")
	}
	if record.Message != "config.warning" {
		parts = append(parts, eventWords(record.Message))
	}
	explanations, facts := h.describeAttrs(record)
	if len(explanations) > 0 {
		parts = append(parts, strings.Join(explanations, "; "))
	}
	line := withNote(strings.Join(parts, ": "), strings.Join(facts, ", "))
	_, err := fmt.Fprintln(h.out, OneLine(line, math.MaxInt))
	return err
}

// eventWords turns an event name such as audit.not_stored into words. It leaves a sentence as it is.
func eventWords(message string) string {
	if strings.Contains(message, " ") {
		return message
	}
	return strings.NewReplacer(".", " ", "_", " ").Replace(message)
}

// describeAttrs separates the attributes that are sentences from the others, which need their name.
func (h plainHandler) describeAttrs(record slog.Record) (explanations, facts []string) {
	record = record.Clone()
	record.AddAttrs(h.attrs...)
	for attr := range record.Attrs {
		value := attr.Value.Resolve().String()
		if slices.Contains([]string{"fault", "error", "detail", "fix", "hint"}, attr.Key) {
			explanations = append(explanations, value)
		} else {
			facts = append(facts, attr.Key+" "+value)
		}
	}
	return explanations, facts
}
