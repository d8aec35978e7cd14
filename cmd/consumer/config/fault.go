package config

import "github.com/goconsumer/consumer/internal/config"

// Fault is one config error.
type Fault struct {
	File   string
	Line   int // 0 if the error concerns the whole file
	Column int
	Text   string // one sentence, without values that may be secret
}

// Error returns "file:line: text".
func (f Fault) Error() string { return config.Error(f).Error() }

// Faults lists all config errors in file order.
type Faults []Fault

// Error returns one line per error.
func (fs Faults) Error() string {
	errs := make(config.Errors, len(fs))
	for i, f := range fs {
		errs[i] = config.Error(f)
	}
	return errs.Error()
}

func toFaults(errs config.Errors) Faults {
	var faults Faults
	for _, err := range errs {
		faults = append(faults, Fault(err))
	}
	return faults
}
