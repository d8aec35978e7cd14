package config

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/units"
	"github.com/goconsumer/consumer/internal/base/valuekind"
	"github.com/goconsumer/consumer/transport/schema"
)

// readEnvironment makes a layer of the variables that keys name. An empty variable
// counts as unset, and the layer is nil if none is set.
func (l *loader) readEnvironment(keys []schema.Key) *entry {
	layer := &entry{}
	for _, key := range keys {
		if child := l.readEnvironment(key.Keys); child != nil {
			layer.set(key.Name, child)
		}
		if key.Env == "" {
			continue
		}
		text, _ := l.lookupEnv(key.Env)
		text = strings.TrimSpace(text)
		if text == "" {
			continue
		}
		data, err := cmp.Or(key.EnvType, key.Type).Parse(text)
		if err != nil {
			l.errs = append(l.errs, Error{File: "environment", Text: key.Env + " " + err.Error()})
			continue
		}
		layer.set(key.Name, &entry{data: data, source: key.Env})
	}
	if layer.keys == nil {
		return nil
	}
	return layer
}

// wholeUnits is a duration written as a plain number of units, as in JOB_BASE_DELAY_MS.
func wholeUnits(unit time.Duration, low int64) *schema.Type {
	high := int64(units.MaxDuration / unit)
	return &schema.Type{Kind: valuekind.Int, Parse: func(text string) (any, error) {
		n, err := strconv.ParseInt(text, 10, 64)
		if err != nil || n < low || n > high {
			return nil, fmt.Errorf("must be a whole number from %d to %d", low, high)
		}
		return time.Duration(n) * unit, nil
	}}
}
