package address

import "testing"

func FuzzAnAddressSurvivesItsStoredForm(f *testing.F) {
	f.Add("", "", "", "")
	f.Add("main", "redis", "orders", "")
	f.Add("", "kafka", "a/b/", "%2F\xff/")
	f.Fuzz(func(t *testing.T, transport, kind, queue, group string) {
		want := Address{Transport: transport, Kind: kind, Queue: queue, Group: group}
		got := Parse(want.String())
		if got != want {
			t.Errorf("%#v is read as %#v", want, got)
		}
	})
}

func TestADamagedAddressIsUnknown(t *testing.T) {
	got := Parse("main/redis/%zz")
	if got != (Address{}) {
		t.Errorf("got %#v", got)
	}
}

func TestOnlyTheTransportsNameMayDifferForOneQueue(t *testing.T) {
	for other, want := range map[string]bool{"b/kafka/q/g": true, "a/amqp/q/g": false, "a/kafka/r/g": false, "a/kafka/q/h": false} {
		if Parse("a/kafka/q/g").SameQueue(Parse(other)) != want {
			t.Errorf("%s: want %t", other, want)
		}
	}
}

func TestADescriptionQuotesTheNames(t *testing.T) {
	got := Parse("a/kafka/q%1B/g").Describe()
	if got != `queue "q\x1b" ("g") of the kafka transport "a"` {
		t.Error(got)
	}
}
