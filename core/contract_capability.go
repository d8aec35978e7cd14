package core

import (
	"slices"
)

// checkDeadLetterCap rejects a dead-letter limit that the transport cannot enforce.
func checkDeadLetterCap(b Binding, c Capabilities, transport string) error {
	if b.DeadLetters.MaxLen == 0 || c.DeadLetterCap != SupportNone {
		return nil
	}
	return SetupKeyf("dead_letter.max_len", "process %s: transport %s does not support dead_letter.max_len; remove it or choose another dead_letter.driver", b.Process, transport)
}

// CheckCapabilities returns a *SetupError if b needs a feature that c lacks. A feature with
// SupportWeaker must be listed in b.Accept.
func CheckCapabilities(b Binding, c Capabilities, transport string) error {
	need := func(feature string, has Support, key, setting string) error {
		switch {
		case has == SupportNone:
			return SetupKeyf(key, "process %s: transport %s does not support %s; change the setting or choose another transport", b.Process, transport, setting)
		case has == SupportWeaker && !slices.Contains(b.Accept, feature):
			return SetupKeyf("accept", "process %s: transport %s supports %s only with weaker guarantees; add %q to accept or change the setting", b.Process, transport, setting, feature)
		}
		return nil
	}
	if err := need("delay", c.Delay, "", "delayed jobs (retries need them)"); err != nil {
		return err
	}
	if b.Priority == PriorityLevels {
		if err := need("priority", c.Priority, "priority", "priority: levels"); err != nil {
			return err
		}
	}
	err := checkKeys(b, c, transport)
	if err != nil {
		return err
	}
	switch b.Ordering {
	case OrderingKey:
		err = need("order", c.OrderKey, "ordering", "ordering: key")
	case OrderingPartition:
		err = need("order", c.OrderPartition, "ordering", "ordering: partition")
	case OrderingQueue:
		err = need("order", c.OrderQueue, "ordering", "ordering: queue")
	}
	if err != nil {
		return err
	}
	return checkRetryOrder(b, c, transport)
}
