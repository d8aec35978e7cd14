package config

import "time"

// Kafka holds a process's kafka keys and delay_tiers.
type Kafka struct {
	Group   string // default: the process's name
	Start   string // earliest, latest; default earliest
	Declare string // auto, passive, none; default auto
	// Partitions applies to new topics. 0 means the broker's default.
	Partitions int
	// Replication applies to new topics. 0 means 3, or the number of brokers if that is lower.
	Replication      int
	RetryOrder       string          // relaxed, strict; default relaxed
	Window           int             // default 2000
	Protocol         string          // classic, next; default classic
	Mode             string          // group, share; default group
	StaticID         string          // "" = none
	SessionTimeout   time.Duration   // default 45s
	RebalanceTimeout time.Duration   // default 60s
	DelayTiers       []time.Duration // nil = the driver's default
}
