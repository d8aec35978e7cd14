package management

import "testing"

func TestMatchIsCertainOnlyIfEveryBrokerAgrees(t *testing.T) {
	base := Policy{Name: "base", Pattern: "^ord", ApplyTo: "all", Priority: 1}
	for _, c := range []struct {
		other Policy
		want  string // "" if uncertain
	}{
		{Policy{Name: "higher", ApplyTo: "quorum_queues", Priority: 2}, "higher"},
		{Policy{Name: "other type", ApplyTo: "classic_queues", Priority: 2}, "base"},
		{Policy{Name: "other name", Pattern: "^mail", ApplyTo: "queues", Priority: 2}, "base"},
		{Policy{Name: "lower lookahead", Pattern: "^(?!amq)", ApplyTo: "all"}, "base"},
		{Policy{Name: "higher lookahead", Pattern: "^(?!amq)", ApplyTo: "all", Priority: 2}, ""},
		{Policy{Name: "tie", ApplyTo: "all", Priority: 1}, ""},
		{Policy{Name: "mirroring", ApplyTo: "all", Priority: 2, Definition: Values{"ha-mode": "all"}}, ""},
	} {
		for _, list := range [][]Policy{{base, c.other}, {c.other, base}} {
			if got, certain := match(list, "orders", "quorum"); got.Name != c.want || certain != (c.want != "") {
				t.Errorf("%s: got %q, certain %v; want %q", c.other.Name, got.Name, certain, c.want)
			}
		}
	}
}

func TestRemoveCommandKeepsOtherKeysAndQuotesNames(t *testing.T) {
	p := Policy{Name: "it's $HOME", Pattern: "^a|b", ApplyTo: "queues", Priority: 2, Definition: Values{"expires": 5, "overflow": "reject-publish"}}
	want := `rabbitmqctl set_policy -p '/' --priority=2 --apply-to queues 'it'\''s $HOME' '^a|b' '{"overflow":"reject-publish"}'`
	if got := p.RemoveCommand("/", "expires"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}
