package config

import "github.com/goconsumer/consumer/internal/config"

// Fault is one mistake in the configuration, with its File, Line, Column and Text.
type Fault = config.Error

// Faults are all mistakes found, in file order.
type Faults = config.Errors
