package broker

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/goconsumer/consumer/internal/base/secret"
)

// serverError prints the broker's reply code and text without the library's decoration.
type serverError struct{ reply *amqp091.Error }

func (e serverError) Error() string {
	return fmt.Sprintf("%d %s", e.reply.Code, strings.TrimSpace(e.reply.Reason))
}

func (e serverError) Unwrap() error { return e.reply }

// Cause returns err with a readable message if it is an AMQP exception.
func Cause(err error) error {
	if reply, ok := errors.AsType[*amqp091.Error](err); ok {
		return serverError{reply}
	}
	return err
}

// MarkDenial lets secret.IsDenied recognise an exception for a missing permission.
func MarkDenial(err error) error {
	if Code(err) == amqp091.AccessRefused {
		return secret.Denied(err)
	}
	return err
}

// IsNotFound reports whether err says that a queue or exchange does not exist.
func IsNotFound(err error) bool {
	reply, ok := errors.AsType[*amqp091.Error](err)
	return ok && reply.Code == amqp091.NotFound && !unavailableQueue.MatchString(reply.Reason)
}

// unavailableQueue matches the 404 replies for a queue that exists, but whose node or process does not answer.
var unavailableQueue = regexp.MustCompile(`- home node '|- failed to perform operation on|down or inaccessible|is stopped by supervisor|has crashed and failed`)

// Code returns the reply code if err is an exception raised by the broker, and 0 otherwise.
func Code(err error) int {
	if reply, ok := errors.AsType[*amqp091.Error](err); ok && reply.Server {
		return reply.Code
	}
	return 0
}
