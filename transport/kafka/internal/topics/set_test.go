package topics

import (
	"regexp"
	"strings"
	"testing"
)

func TestEveryGroupIDGivesLegalNamesOfItsOwn(t *testing.T) {
	t.Parallel()
	if got := (Set{Topic: "orders", Group: "a_b-1"}).Dead(); got != "orders.a_b-1.dead" {
		t.Errorf("a plain group has the topic %s", got)
	}
	legal := regexp.MustCompile(`^orders\.[\w-]{1,120}$`)
	seen := map[string]bool{}
	for _, group := range []string{"a-b", "a.b", "a b", "a..b", "é", ".", strings.Repeat("x", 120), strings.Repeat("x", 121), strings.Repeat("x", 122)} {
		prefix := Set{Topic: "orders", Group: group}.Prefix()
		if !legal.MatchString(prefix) || seen[prefix] {
			t.Errorf("group %q has the prefix %s", group, prefix)
		}
		seen[prefix] = true
	}
}

func TestProcessesCanShareAnOwnPrefix(t *testing.T) {
	t.Parallel()
	for want, set := range map[string]Set{
		"billing.from.orders.g.dead":         {OwnPrefix: "billing", Topic: "orders", Group: "g"},
		"billing.from.orders.h.dead":         {OwnPrefix: "billing", Topic: "orders", Group: "h"},
		"billing.from.billing.orders.g.dead": {OwnPrefix: "billing", Topic: "billing.orders", Group: "g"},
		"billing.orders.g.dead":              {Topic: "billing.orders", Group: "g"},
		"billing.g.dead":                     {OwnPrefix: "billing", Topic: "billing", Group: "g"},
	} {
		if set.Dead() != want {
			t.Errorf("got %s, want %s", set.Dead(), want)
		}
	}
}
