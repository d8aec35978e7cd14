package table_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/state/table"
)

func TestAWrongDefinitionIsNamed(t *testing.T) {
	type untagged struct{ Name string }
	type unsupported struct {
		Tags []string `db:"tags,key"`
	}
	type keyless struct {
		Name string `db:"name"`
	}
	for want, define := range map[string]func(){
		"field Name must be":    func() { table.New[untagged]("wrong") },
		"field Tags must be":    func() { table.New[unsupported]("wrong") },
		"wrong has no key":      func() { table.New[keyless]("wrong") },
		"has no column missing": func() { items.By("missing") },
	} {
		t.Run(want, func(t *testing.T) {
			defer func() {
				got := fmt.Sprint(recover())
				if !strings.Contains(got, want) {
					t.Errorf("the panic is %q", got)
				}
			}()
			define()
		})
	}
}
