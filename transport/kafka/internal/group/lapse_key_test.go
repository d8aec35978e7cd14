package group

import (
	"strings"
	"testing"
)

func FuzzMentionsPartitionKeyIsAPlainSearch(f *testing.F) {
	for _, seed := range []string{
		``, `{"partitionKey":1}`, `{"idempotencyKey":"a"}`, `{"idempotencyKey":"Key","partitionKey":"b"}`,
		`{"partitionKeys":1}`, `{"repartitionKey":1}`, `Key"partitionKey"`, `"partitionKey`,
	} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, body string) {
		want := strings.Contains(body, `"partitionKey"`)
		if mentionsPartitionKey([]byte(body)) != want {
			t.Errorf("%q: want %v", body, want)
		}
	})
}
