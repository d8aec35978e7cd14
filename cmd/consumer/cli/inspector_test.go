package cli_test

import (
	"strings"
	"testing"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
)

func TestOpenInspectorNamesAMissingConfigFile(t *testing.T) {
	_, err := cli.OpenInspector("missing.yaml")
	if err == nil || !strings.HasPrefix(err.Error(), "missing.yaml: can't be read") {
		t.Errorf("got %v", err)
	}
}
