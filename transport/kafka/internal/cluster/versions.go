package cluster

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Requirement identifies a Kafka release by request versions that first appeared in it.
type Requirement struct {
	Release string
	version int16
	keys    []kmsg.Key
}

// ClassicGroups is the oldest supported release.
func ClassicGroups() Requirement { return Requirement{"2.5", 7, []kmsg.Key{kmsg.JoinGroup}} }

// NextGroups is the first release with KIP-848 consumer groups.
func NextGroups() Requirement { return Requirement{"4.0", 1, []kmsg.Key{kmsg.ConsumerGroupHeartbeat}} }

// ShareGroups is the first release whose share groups can renew acquisition locks.
func ShareGroups() Requirement {
	return Requirement{"4.2", 2, []kmsg.Key{kmsg.ShareFetch, kmsg.ShareAcknowledge}}
}

// FindOlderBroker returns a broker that does not meet the requirement, or nil. Unreachable brokers
// may be restarting, so they are an error only if none responds.
func FindOlderBroker(ctx context.Context, adm *Admin, need Requirement) (*kadm.BrokerApiVersions, error) {
	ctx, cancel := WithTimeout(ctx)
	defer cancel()
	brokers, err := adm.ApiVersions(ctx)
	responded := false
	for _, b := range brokers {
		if b.Err != nil {
			err = b.Err
			continue
		}
		responded = true
		for _, key := range need.keys {
			if version, ok := b.KeyMaxVersion(key.Int16()); !ok || version < need.version {
				return &b, nil
			}
		}
	}
	if responded {
		return nil, nil
	}
	return nil, Wrap("request the brokers' API versions", err)
}
