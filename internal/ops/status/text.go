package status

import (
	"context"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
	"github.com/goconsumer/consumer/internal/base/shellword"
	"github.com/goconsumer/consumer/internal/base/slicex"
	"github.com/goconsumer/consumer/internal/feature/outcome"
	"github.com/goconsumer/consumer/internal/host"
)

const (
	maxCauseBytes = 300
	// maxNamed limits the processes that one message names.
	maxNamed = 3
)

// page returns a link within the dashboard. query has pairs of name and value.
func page(name string, query ...string) string {
	values := url.Values{}
	for i := 0; i < len(query); i += 2 {
		values.Set(query[i], query[i+1])
	}
	return strings.TrimSuffix("#/"+name+"?"+values.Encode(), "?")
}

var plainWord = regexp.MustCompile(`^[\w.,:=/@+-]+$`)

// command returns a command line that is safe to paste into a shell.
func command(args ...string) string {
	words := []string{"consumer"}
	for _, arg := range args {
		if !plainWord.MatchString(arg) {
			arg = shellword.Quote(arg)
		}
		words = append(words, arg)
	}
	return strings.Join(words, " ")
}

// describe returns the text of a server's error for a message.
func describe(err error) string {
	if errors.Is(err, context.DeadlineExceeded) {
		return "it does not answer"
	}
	return shorten(host.Masked(err))
}

func shorten(text string) string {
	return errtext.Cut(strings.Join(strings.Fields(text), " "), maxCauseBytes)
}

func namesOf(queues []queue) (names []string) {
	for _, q := range queues {
		names = append(names, q.Process)
	}
	return names
}

// processNames names the first few processes.
func processNames(queues []queue) string { return firstFew(namesOf(queues)) }

func firstFew(names []string) string {
	text := strings.Join(names[:min(len(names), maxNamed)], ", ")
	if len(names) > maxNamed {
		text += fmt.Sprintf(" and %d more", len(names)-maxNamed)
	}
	return text
}

func count(n int64, one, many string) string {
	if n == 1 {
		return "1 " + one
	}
	return fmt.Sprintf("%d %s", n, many)
}

// span formats a duration in its largest useful unit.
func span(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d < 2*time.Minute:
		return fmt.Sprintf("%d s", d/time.Second)
	case d < 2*time.Hour:
		return fmt.Sprintf("%d min", d/time.Minute)
	case d < 2*day:
		return fmt.Sprintf("%d h", d/time.Hour)
	}
	return fmt.Sprintf("%d days", d/day)
}

func seconds(n float64) time.Duration { return time.Duration(n * float64(time.Second)) }

func orZero[T any](p *T) (value T) {
	if p != nil {
		value = *p
	}
	return value
}

func criticalIf(stopped bool) string {
	if stopped {
		return Critical
	}
	return Warning
}

func distinct(names []string) []string { return slices.Compact(slices.Sorted(slices.Values(names))) }

func ago(d time.Duration) time.Time { return time.Now().Add(-d) }

// hostNames names the first few hosts.
func hostNames(hosts []outcome.Host) string {
	names := slicex.Map(hosts, func(h outcome.Host) string { return fmt.Sprintf("%s (pid %d)", h.Name, h.PID) })
	names = distinct(names)
	if len(names) == 1 {
		return "host " + names[0]
	}
	return "hosts " + firstFew(names)
}
