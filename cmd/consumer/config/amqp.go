package config

import (
	"bytes"
	"encoding/json"
	"time"
)

// AMQP holds a process's amqp keys and delay_tiers.
type AMQP struct {
	QueueType string // quorum, classic; default quorum
	Declare   string // auto, passive, none; default auto
	Delay     string // tiers, plugin, ttl; default tiers
	// DelayQueue is used only if Delay is ttl.
	DelayQueue     string
	DelayTiers     []time.Duration // nil = the driver's default
	Prefetch       int             // 0 = the driver's default
	Exchange       string
	RoutingKey     string
	Arguments      Arguments
	DeadExchange   string
	DeadRoutingKey string
	DeadQueue      string
}

// Arguments are queue arguments of type int64, bool or string. The types survive a JSON round trip.
type Arguments map[string]any

// UnmarshalJSON implements json.Unmarshaler.
func (a *Arguments) UnmarshalJSON(text []byte) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	var values map[string]any
	if err := decoder.Decode(&values); err != nil {
		return err
	}
	for name, value := range values {
		if number, ok := value.(json.Number); ok {
			n, err := number.Int64()
			if err != nil {
				return err
			}
			values[name] = n
		}
	}
	*a = values
	return nil
}
