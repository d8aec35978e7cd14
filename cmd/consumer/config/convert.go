package config

import (
	"time"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport/amqp"
	"github.com/goconsumer/consumer/transport/kafka"
	"github.com/goconsumer/consumer/transport/redis"
)

// convert copies the loader's result into the structs of this package.
func convert(loaded *config.Config) *Config {
	c := &Config{Path: loaded.Path, Transports: loaded.Transports, loaded: *loaded}
	for _, p := range loaded.Processes {
		c.Processes = append(c.Processes, convertProcess(p))
	}
	for _, h := range loaded.HandlersOf("") {
		handler := Handler{Pattern: h.Pattern, Log: h.Log}
		if h.HTTP != nil {
			handler.HTTP = &HTTPHandler{URL: h.HTTP.URL, Timeout: h.HTTP.Timeout}
		}
		if h.Exec != nil {
			handler.Exec = &ExecHandler{Command: h.Exec.Command}
		}
		c.Handlers = append(c.Handlers, handler)
	}
	if a := loaded.Admin; a != nil {
		c.Admin = &Admin{Listen: a.Listen, Token: a.Token}
	}
	return c
}

func convertProcess(loaded *config.Process) *Process {
	p := &Process{Spec: loaded.Spec, Enabled: loaded.Enabled, Family: loaded.Family, Redis: redisSection(loaded)}
	p.Options = nil
	switch o := loaded.Options.(type) {
	case redis.Options:
		p.Redis.WaitReplicas = o.WaitReplicas // 0 on an embedded broker
	case amqp.Options:
		p.AMQP = AMQP{
			QueueType: string(o.QueueType), Declare: string(o.Declare), Prefetch: o.Prefetch,
			Delay: string(o.Delay), DelayQueue: o.DelayQueue, DelayTiers: o.DelayTiers,
			Exchange: o.Exchange, RoutingKey: o.RoutingKey, Arguments: o.Arguments,
			DeadExchange: o.DeadExchange, DeadRoutingKey: o.DeadRoutingKey, DeadQueue: o.DeadQueue,
		}
	case kafka.Options:
		p.Kafka = Kafka{
			Group: o.Group, Start: string(o.Start), Declare: string(o.Declare), Partitions: o.Partitions, Replication: o.Replication,
			RetryOrder: string(o.RetryOrder), Window: o.Window, Protocol: string(o.Protocol), Mode: string(o.Mode),
			StaticID: o.StaticID, SessionTimeout: o.SessionTimeout, RebalanceTimeout: o.RebalanceTimeout, DelayTiers: o.DelayTiers,
		}
	}
	return p
}

// redisSection reads the keys directly, because Process.Redis is set on every transport.
func redisSection(p *config.Process) Redis {
	r := Redis{DeadPrefix: p.DeadLetter.Prefix}
	copySettings(p, map[string]*string{
		"prefix": &r.Prefix, "key_style": &r.KeyStyle,
		"keys.ready": &r.Keys.Ready, "keys.priority": &r.Keys.Priority, "keys.delay": &r.Keys.Delay, "keys.dead": &r.Keys.Dead,
	})
	copySettings(p, map[string]*int{"pool": &r.Pool, "wait_replicas": &r.WaitReplicas})
	copySettings(p, map[string]*time.Duration{"lease": &r.Lease, "delay_poll": &r.DelayPoll})
	for key, target := range map[string]*time.Duration{"sweep": &r.Sweep, "block": &r.Block} {
		if value, explicit := p.Setting("redis." + key); explicit {
			*target, _ = value.(time.Duration)
		}
	}
	return r
}

func copySettings[T any](p *config.Process, targets map[string]*T) {
	for key, target := range targets {
		value, _ := p.Setting("redis." + key)
		*target, _ = value.(T)
	}
}
