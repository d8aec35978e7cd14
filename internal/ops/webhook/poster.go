package webhook

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/internal/base/errtext"
)

const (
	postTimeout = 5 * time.Second
	// maxRetryAfter keeps one wrong header from silencing the webhook for days.
	maxRetryAfter  = time.Hour
	maxReasonBytes = 120
)

// answerError is an answer other than 2xx.
type answerError struct {
	code int
	// reason is the start of the body, such as Slack's channel_is_archived.
	reason     string
	retryAfter time.Duration
}

func (e *answerError) Error() string {
	return strings.TrimSuffix(fmt.Sprintf("the webhook answered HTTP %d: %s", e.code, e.reason), ": ")
}

// isRefusal reports whether the server works, so that a repeat will probably get the same answer.
func (e *answerError) isRefusal() bool {
	return e.code < http.StatusInternalServerError && e.code != http.StatusTooManyRequests
}

// concernsOneMessage reports whether the server may still take other messages.
func (e *answerError) concernsOneMessage() bool {
	return e.code == http.StatusBadRequest || e.code == http.StatusRequestEntityTooLarge || e.code == http.StatusUnprocessableEntity
}

// poster sends messages to one URL. Its errors leave out the URL, whose path is a secret.
type poster struct {
	client *http.Client
	url    string
}

func (p poster) post(ctx context.Context, m message) error {
	body, err := m.body()
	if err != nil {
		return err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, p.url, bytes.NewReader(body))
	if err != nil {
		return withoutURL(err)
	}
	request.Header.Set("Content-Type", "application/json")
	response, err := p.client.Do(request)
	if err != nil {
		return withoutURL(err)
	}
	defer func() { _ = response.Body.Close() }()
	answer, _ := io.ReadAll(io.LimitReader(response.Body, 64<<10)) // The status decides, and a drained connection can be used again.
	if response.StatusCode >= 200 && response.StatusCode < 300 {
		return nil
	}
	return &answerError{code: response.StatusCode, reason: reasonOf(answer, request.URL), retryAfter: retryAfterOf(response)}
}

// reasonOf removes the parts of the URL from an answer, because an error page may quote it.
func reasonOf(answer []byte, hook *url.URL) string {
	const shortestSecret = 6
	reason := strings.ToValidUTF8(string(answer), "")
	isSeparator := func(r rune) bool { return strings.ContainsRune("/&=", r) }
	for _, part := range strings.FieldsFunc(hook.Path+"/"+hook.EscapedPath()+"/"+hook.RawQuery, isSeparator) {
		if len(part) >= shortestSecret {
			reason = strings.ReplaceAll(reason, part, "***")
		}
	}
	return errtext.Cut(strings.Join(strings.Fields(reason), " "), maxReasonBytes)
}

// retryAfterOf returns 0 without a valid header.
func retryAfterOf(response *http.Response) time.Duration {
	value := response.Header.Get("Retry-After")
	seconds, err := strconv.ParseUint(value, 10, 32)
	if err == nil {
		return min(time.Duration(seconds)*time.Second, maxRetryAfter)
	}
	at, _ := http.ParseTime(value)
	return min(max(time.Until(at), 0), maxRetryAfter)
}

func withoutURL(err error) error {
	wrapper, ok := errors.AsType[*url.Error](err)
	if ok {
		return wrapper.Err
	}
	return err
}
