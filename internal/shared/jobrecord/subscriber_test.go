package jobrecord

import "testing"

func TestASubscriberInheritsACancellationOnce(t *testing.T) {
	t.Parallel()
	message := Identity{Revision: noon.UnixMicro(), Tag: -1, Foreign: true}
	cancelled := Publish{Identity: message, Cancelled: true, ForAll: true}
	for name, c := range map[string]struct {
		earlier []Publish
		want    bool
	}{
		"the message is cancelled":      {want: true},
		"an equal message is cancelled": {earlier: []Publish{cancelled}},
	} {
		other := &Edit{Record: Record{Publishes: []Publish{cancelled}}}
		own := &Edit{Record: Record{Publishes: append(c.earlier, Publish{Identity: message, Current: true})}}
		view := &Entry{Records: []*Edit{own}, whole: &Entry{Records: []*Edit{other, own}}}
		rules.inheritCancellation(view, own, own.Current(), noon)
		wantEqual(t, name, own.Current().Cancelled, c.want)
	}
}
