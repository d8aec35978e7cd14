package group

import (
	"maps"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// dueBalancer spreads the due topic by itself. The sticky balancer evens out only each member's total, so one retry
// member could get all of the due topic, whose jobs it runs, and the others only tiers.
type dueBalancer struct{ kgo.GroupBalancer }

// MemberBalancer implements kgo.GroupBalancer.
func (b dueBalancer) MemberBalancer(members []kmsg.JoinGroupResponseMember) (kgo.GroupMemberBalancer, map[string]struct{}, error) {
	sticky, topics, err := b.GroupBalancer.MemberBalancer(members)
	if err != nil {
		return nil, nil, err
	}
	return twoPasses{sticky.(*kgo.ConsumerBalancer)}, topics, nil
}

type twoPasses struct{ sticky *kgo.ConsumerBalancer }

// Balance implements kgo.GroupMemberBalancer. During a change of queue, the group has two due topics.
func (b twoPasses) Balance(partitions map[string]int32) kgo.IntoSyncAssignment {
	plan := b.sticky.NewPlan()
	for _, wantsDue := range []bool{true, false} {
		part := maps.Clone(partitions)
		maps.DeleteFunc(part, func(topic string, _ int32) bool { return strings.HasSuffix(topic, ".retry.due") != wantsDue })
		assigned, _ := b.sticky.BalanceOrError(part) // The sticky balancer sets no error.
		for member, topics := range assigned.(*kgo.BalancePlan).AsMemberIDMap() {
			for topic, numbers := range topics {
				plan.AddPartitions(&kmsg.JoinGroupResponseMember{MemberID: member}, topic, numbers)
			}
		}
	}
	return plan
}
