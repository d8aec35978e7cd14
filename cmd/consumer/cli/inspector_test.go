package cli_test

import (
	"errors"
	"testing"

	"github.com/goconsumer/consumer/cmd/consumer/cli"
	"github.com/goconsumer/consumer/cmd/consumer/config" //nolint:staticcheck // the deprecated type is under test
)

func TestOpenInspectorReturnsThePublicErrorType(t *testing.T) {
	_, err := cli.OpenInspector("missing.yaml")
	if faults, _ := errors.AsType[config.Faults](err); len(faults) != 1 || faults[0].File != "missing.yaml" {
		t.Errorf("got %#v", err)
	}
}
