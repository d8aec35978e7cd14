package access

import (
	"fmt"
	"strings"
	"testing"
)

func TestRights(t *testing.T) {
	for _, c := range []struct {
		grant Grant
		want  string
	}{
		{Grant{}, "a b"},
		{Grant{Scopes: []Scope{Publish}}, "publish a b"},
		{Grant{Scopes: []Scope{Read}, Processes: []string{"a"}}, "read a"},
		{Grant{Scopes: []Scope{Operate}}, "read operate signal a b"},
		{Grant{Scopes: []Scope{Publish, Operate}}, "publish read operate signal a b full"},
		{Grant{Scopes: Scopes(), Processes: []string{}}, "publish read operate signal"},
		{Grant{Scopes: []Scope{Signal}}, "signal a b"},
		{Full("main"), "publish read operate signal a b full"},
	} {
		var got []string
		add := func(has bool, right string) {
			if has {
				got = append(got, right)
			}
		}
		for _, scope := range Scopes() {
			add(c.grant.Has(scope), string(scope))
		}
		add(c.grant.Covers("a"), "a")
		add(c.grant.Covers("b"), "b")
		add(c.grant.IsFull(), "full")
		if strings.Join(got, " ") != c.want {
			t.Errorf("%+v has %v, want %s", c.grant, got, c.want)
		}
	}
}

func TestCheckNamesEachMistake(t *testing.T) {
	first := Token{Grant: Grant{Name: "first", Scopes: []Scope{Read}}, Secret: "secret-1"}
	for want, edit := range map[string]func(*Token){
		"[]":                               func(*Token) {},
		"[{first  needs a name":            func(t *Token) { t.Name = "first" },
		"[{  needs a name":                 func(t *Token) { t.Name = "" },
		"[{admin.token  needs a name":      func(t *Token) { t.Name = MainName },
		"[{b token is empty":               func(t *Token) { t.Secret = " \n" },
		"same as that of first":            func(t *Token) { t.Secret = "secret-1\n" },
		"same as that of admin.token":      func(t *Token) { t.Secret = "secret-0" },
		"[{b scopes is empty":              func(t *Token) { t.Scopes = nil },
		`unknown scope "write"`:            func(t *Token) { t.Scopes = []Scope{Read, "write"} },
		"[{b processes is empty":           func(t *Token) { t.Processes = []string{} },
		`process "c"; the processes are a`: func(t *Token) { t.Processes = []string{"a", "c"} },
	} {
		second := Token{Grant: Grant{Name: "b", Scopes: Scopes(), Processes: []string{"a"}}, Secret: "secret-2"}
		edit(&second)
		faults := Check([]Token{first, second}, "secret-0", []string{"a"})
		got := fmt.Sprint(faults)
		if len(faults) > 1 || !strings.Contains(got, want) || strings.Contains(got, "secret-") {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	first.Processes = []string{"any", ""}
	faults := Check([]Token{first}, "", nil)
	if len(faults) != 1 || !strings.Contains(faults[0].Text, `process ""`) {
		t.Errorf("without known processes: %v", faults)
	}
}
