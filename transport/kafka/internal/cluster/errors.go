package cluster

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/tlsdial"
)

// Wrap adds the failed operation to err. It returns a *core.SetupError with a fix if
// retrying cannot help.
func Wrap(doing string, err error) error {
	if err == nil || core.IsSetup(err) {
		return err
	}
	fix := ""
	switch {
	case errors.Is(err, kerr.InvalidTopicException):
		fix = "Kafka does not take this topic's name: choose another queue"
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.IllegalSaslState), errors.Is(err, kerr.UnsupportedSaslMechanism):
		fix = "the broker refuses the login: check user, password and sasl in the transport's URL, or kafka.oauth"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		fix = "the user lacks a right on the topic: grant what docs/transports/kafka.md lists"
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		fix = "the user lacks the right READ on the group: grant it"
	case errors.Is(err, kerr.ClusterAuthorizationFailed), errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		fix = "the user lacks a right on the cluster: grant what docs/transports/kafka.md lists"
	case errors.Is(err, kerr.UnsupportedVersion):
		fix = "the broker is too old for this: use Kafka 2.5 or newer, 4.0 for protocol: next"
	case errors.Is(err, kerr.FencedInstanceID):
		fix = "another member has this static_id: give each process its own"
	case errors.Is(err, kerr.InvalidSessionTimeout):
		fix = "the broker does not allow this session_timeout: keep within its group.min.session.timeout.ms and group.max.session.timeout.ms"
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		fix = "the group has members of another protocol: give all the same kafka.protocol, or another kafka.group"
	case errors.Is(err, kerr.UnreleasedInstanceID):
		return fmt.Errorf("%s: the member with this static_id has not left, and if it was killed its session must end first (the broker's group.consumer.session.timeout.ms): wait, or give each process a static_id of its own: %w: %w", doing, core.ErrUnavailable, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: no broker has answered in time: check the hosts and ports in the transport's URL: %w", doing, err)
	case kerr.IsRetriable(err): // and the client has tried again already
		return fmt.Errorf("%s: %w: %w", doing, core.ErrUnavailable, err)
	case strings.Contains(err.Error(), "tls alert record"): // the library has no type for it
		fix = "the broker speaks TLS there: use kafka+tls:// in the transport's URL, or the port where it does not"
	default:
		if fix = tlsdial.Remedy(err, "kafka://"); fix == "" {
			return fmt.Errorf("%s: %w", doing, err)
		}
	}
	return &core.SetupError{Sentence: fmt.Sprintf("%s: %s (%v)", doing, fix, err), Err: err}
}
