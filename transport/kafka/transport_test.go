package kafka

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/goconsumer/consumer/internal/config"
	"github.com/goconsumer/consumer/transport"
)

func TestHostedSettingsFromYAML(t *testing.T) {
	t.Parallel()
	parse := func(queue, section string) (*config.Config, error) {
		const file = "transports: {k: {url: 'kafka+ssl://a:1,kafka+ssl://b:2'}}\nprocesses: {p: {transport: k, queue: '%s', kafka: {%s}}}"
		return config.Parse("consumer.yaml", fmt.Appendf(nil, file, queue, section), config.Options{Transports: transport.Set{Transport()}})
	}
	cfg, err := parse(strings.Repeat("t", 200), "compression: gzip, oauth: {token_command: [print, x], extensions: [pool=a=b]}")
	if err != nil {
		t.Fatal(err)
	}
	want := OAuth{TokenCommand: []string{"print", "x"}, Extensions: map[string]string{"pool": "a=b"}}
	if o := cfg.Processes[0].Spec.Options.(Options); o.Compression != "gzip" || !reflect.DeepEqual(o.OAuth, want) {
		t.Errorf("got %+v", o)
	}
	for _, c := range []struct{ queue, section, want string }{
		{"shop:mail", "", "must be a Kafka topic name"},
		{"q", "oauth: {token_file: f, token_command: [c]}", "cannot be combined"},
		{"q", "oauth: {extensions: [a=b]}", "needs token_file or token_command"},
	} {
		if _, err := parse(c.queue, c.section); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
