package schema

import (
	"errors"
	"fmt"
	"math"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/base/valuekind"
)

// Type parses and describes a value. Get one from the functions of this package. For a form of your own, replace the Parse of [String].
type Type struct {
	// Parse converts the value after ${VAR} expansion. Its error continues the sentence
	// "KEY ..." and must not quote the text, which may be a secret.
	Parse func(text string) (any, error)
	Kind  valuekind.Kind
	// Enum lists the allowed words, if the set is closed.
	Enum []string
	// Min and Max are the bounds of an integer or number.
	Min, Max float64
}

// Checked is a string that check accepts.
func Checked(check func(text string) error) *Type {
	return &Type{Kind: valuekind.String, Parse: func(text string) (any, error) { return text, check(text) }}
}

// String is any string.
func String() *Type { return Checked(func(string) error { return nil }) }

// NonEmpty is a string that is not empty.
func NonEmpty() *Type { return Pattern(`(?s).`, "must not be empty") }

// Name is a string that can name a process, transport or queue.
func Name() *Type {
	return Checked(func(text string) error {
		if !namePattern.MatchString(text) {
			return errors.New("must be 1 to 120 of the characters A-Z a-z 0-9 . _ -")
		}
		return nil
	})
}

var namePattern = regexp.MustCompile(`^[A-Za-z0-9._-]{1,120}$`)

// Pattern is a string that matches a regular expression. message is the error otherwise.
func Pattern(expression, message string) *Type {
	pattern := regexp.MustCompile(expression)
	return Checked(func(text string) error {
		if !pattern.MatchString(text) {
			return errors.New(message)
		}
		return nil
	})
}

// Enum is one of the given words in any case. It produces the word as given here.
func Enum(words ...string) *Type {
	return &Type{Kind: valuekind.String, Enum: words, Parse: func(text string) (any, error) {
		for _, word := range words {
			if strings.EqualFold(word, text) {
				return word, nil
			}
		}
		return nil, errors.New("must be " + strings.Join(words, " or "))
	}}
}

// Bool is a bool, written as true or false, yes or no, on or off, 1 or 0.
func Bool() *Type {
	return &Type{Kind: valuekind.Bool, Parse: func(text string) (any, error) {
		switch strings.ToLower(text) {
		case "true", "yes", "on", "1":
			return true, nil
		case "false", "no", "off", "0":
			return false, nil
		}
		return nil, errors.New("must be true or false")
	}}
}

// Int is an int from low to high. Digits may be grouped with underscores.
func Int(low, high int) *Type {
	return &Type{Kind: valuekind.Int, Min: float64(low), Max: float64(high), Parse: func(text string) (any, error) {
		n, err := strconv.Atoi(strings.ReplaceAll(text, "_", ""))
		switch {
		case err == nil && low <= n && n <= high:
			return n, nil
		case high >= math.MaxInt32 && n <= high:
			return nil, fmt.Errorf("must be a whole number, at least %d", low)
		}
		return nil, fmt.Errorf("must be a whole number from %d to %d", low, high)
	}}
}

// Duration is a time.Duration of at least low, such as 500ms, 1h30m or 7d.
func Duration(low time.Duration) *Type {
	return &Type{Kind: valuekind.Duration, Parse: func(text string) (any, error) {
		if _, err := strconv.ParseFloat(text, 64); err == nil {
			return nil, errors.New("needs a unit: 500ms, 30s, 5m or 1h")
		}
		d, err := units.ParseDuration(text)
		switch {
		case err != nil:
			return nil, errors.New("must be a duration with a unit: 500ms, 30s, 5m or 1h")
		case d < low && low == 0:
			return nil, errors.New("must not be negative")
		case d < low:
			return nil, fmt.Errorf("must be at least %v", low)
		case d > units.MaxDuration:
			return nil, errors.New("must be at most ten years (87600h)")
		}
		return d, nil
	}}
}

// Size is an int of at least low bytes, such as 4096, 512M or 1.5GiB.
func Size(low int) *Type {
	return &Type{Kind: valuekind.Size, Parse: func(text string) (any, error) {
		n, err := units.ParseSize(text)
		if err != nil || n < low {
			return nil, fmt.Errorf("must be a number of bytes, at least %d, plain or with KiB, MiB or GiB", low)
		}
		return n, nil
	}}
}
