package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/base/secret"
	"github.com/goconsumer/consumer/internal/base/tlsdial"
	"github.com/goconsumer/consumer/internal/shared/setuperr"
)

// Wrap adds the failed operation to err. It returns a *core.SetupError with a fix if
// retrying cannot help.
func Wrap(op string, err error) error {
	return wrap(op, "a permission", err)
}

// WrapNeeding is Wrap for a request that needs one permission on its topics, which a denial does not name.
func WrapNeeding(permission, op string, err error) error {
	return wrap(op, "the "+permission+" permission", err)
}

func wrap(op, topicPermission string, err error) error {
	if err == nil || setuperr.Is(err) {
		return err
	}
	err = MarkDenial(err)
	fix := ""
	switch {
	case errors.Is(err, kerr.InvalidTopicException):
		fix = "the topic name is invalid: choose another queue"
	case errors.Is(err, kerr.SaslAuthenticationFailed), errors.Is(err, kerr.IllegalSaslState), errors.Is(err, kerr.UnsupportedSaslMechanism):
		err = secret.Refused(err)
		fix = "authentication failed: check user, password and sasl in the transport's URL, or kafka.oauth"
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		fix = "the user lacks " + topicPermission + " on the topic: grant the ACLs listed in docs/reference/kafka.md"
	case errors.Is(err, kerr.GroupAuthorizationFailed):
		fix = "the user lacks the READ permission on the group: grant it"
	case errors.Is(err, kerr.TransactionalIDAuthorizationFailed):
		fix = "the user lacks the WRITE permission on the transactional id, which is the name of the dead-letter topic: grant it"
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		fix = "the user lacks a permission on the cluster: grant the ACLs listed in docs/reference/kafka.md"
	case errors.Is(err, kerr.UnsupportedVersion):
		fix = "the broker is too old for this: use Kafka 2.5 or newer, 4.0 for protocol: next"
	case errors.Is(err, kerr.FencedInstanceID):
		fix = "another member has this static_id: give each process its own"
	case errors.Is(err, kerr.InvalidSessionTimeout):
		fix = "the broker does not allow this session_timeout: keep within its group.min.session.timeout.ms and group.max.session.timeout.ms"
	case errors.Is(err, kerr.OffsetMetadataTooLarge):
		fix = "the brokers refuse even the shortest commit metadata: raise their offset.metadata.max.bytes to 4096"
	case errors.Is(err, kerr.InconsistentGroupProtocol):
		fix = "the group has members of another protocol: stop the consumer that you take it over from, give all the same kafka.protocol, or set another kafka.group"
	case errors.Is(err, kerr.UnreleasedInstanceID):
		return fmt.Errorf("%s: another member still holds this static_id, and a crashed one keeps it until its session expires (the broker's group.consumer.session.timeout.ms): wait, or give each process a static_id of its own: %w: %w", op, core.ErrUnavailable, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s: no broker responded in time: check the hosts and ports in the transport's URL: %w", op, err)
	case errors.Is(err, kerr.UnknownTopicID):
		return fmt.Errorf("%s: the topic does not exist, or was recreated: %w: %w", op, core.ErrUnavailable, err)
	case kerr.IsRetriable(err): // the client has already retried
		return fmt.Errorf("%s: %w: %w", op, core.ErrUnavailable, err)
	case strings.Contains(err.Error(), "tls alert record"): // the library has no type for it
		fix = "the broker requires TLS on this port: use kafka+tls:// in the transport's URL, or a plaintext port"
	default:
		fix = tlsdial.Remedy(err, "kafka://")
		if fix == "" {
			return fmt.Errorf("%s: %w", op, err)
		}
	}
	return &core.SetupError{Sentence: fmt.Sprintf("%s: %s (%v)", op, fix, err), Err: err}
}

// MarkDenial lets secret.IsDenied recognise an error for a missing ACL.
func MarkDenial(err error) error {
	if isDenial(err) {
		return secret.Denied(err)
	}
	return err
}

func isDenial(err error) bool {
	return IsAny(err, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed, kerr.TransactionalIDAuthorizationFailed)
}

// IsAny reports whether err matches one of the targets.
func IsAny(err error, targets ...error) bool {
	return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
}
