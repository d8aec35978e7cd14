package builtin

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/goconsumer/consumer/core"
	"github.com/goconsumer/consumer/internal/shared/jobresult"
)

const (
	maxRetryAfter  = 24 * time.Hour
	maxIgnoredBody = 1 << 20 // bytes read with ResultCode, so that the connection can be reused

	// maxIdleTime is shorter than the limits of common servers: 2 s in gunicorn, 5 s in Node.js and
	// Apache. A request that crosses the server's close gets no response, and its job uses an attempt.
	maxIdleTime = time.Second
)

// ResultMode selects the part of an HTTP response that decides a job's result.
type ResultMode string

// The result modes.
const (
	ResultAuto ResultMode = "auto" // a status in the body, or else the status code
	ResultBody ResultMode = "body" // a status in the body; without one the job is retried
	ResultCode ResultMode = "code" // the status code; the body only explains an error
)

// HTTPConfig configures an HTTP handler.
type HTTPConfig struct {
	URL         string        // http or https; user:password@ is sent as basic authentication
	Timeout     time.Duration // time limit of one request; 0 = only the job's time limit
	Connections int           // idle connections to keep; set it to the concurrency; default 64
	Client      *http.Client  // default: a new client that follows no redirects
	Result      ResultMode    // default ResultAuto
	Header      *http.Header  // added to every request; a pointer keeps HTTPConfig comparable
	TLS         *tls.Config   // configures the default client; nil = the system's CAs
}

// HTTP returns a handler that posts the envelope as JSON. A JSON reply at the end of the
// body sets the result. Without one the status code does: 2xx SUCCESS; 400, 405, 410,
// 413, 415, 422 and 501 FAIL; 429 and 503 with Retry-After DEFER. Any other code, or no
// response, is RETRY. So is a page with a fatal error of PHP.
func HTTP(cfg HTTPConfig) core.Handler {
	cfg = cfg.withClient()
	return continuing(func(ctx context.Context, job *core.Job) error {
		reply := &line{}
		response, err := cfg.post(ctx, job.As(core.FormatJob).Append(nil), jobHeader(job), func(body io.Reader) (err error) {
			reply, err = readReply(ctx, body)
			return err
		})
		if err != nil {
			return err
		}
		result := responseResult(response, reply, cfg.Result, job.Payload)
		if !reply.decides() {
			return result
		}
		if statusOfCode(response.StatusCode) != core.StatusSuccess {
			warnOfOverruledFailure(ctx, reply, job, fmt.Sprintf("HTTP %d", response.StatusCode))
		}
		return reply.endWith(ctx, result)
	})
}

func (cfg HTTPConfig) withClient() HTTPConfig {
	if cfg.Client == nil {
		cfg.Client = newClient(cfg.Connections, cfg.TLS)
	}
	return cfg
}

func newClient(connections int, tlsConfig *tls.Config) *http.Client {
	if connections <= 0 {
		connections = 64
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	if tlsConfig != nil {
		transport.TLSClientConfig = tlsConfig.Clone()
	}
	transport.MaxIdleConns = connections
	transport.MaxIdleConnsPerHost = connections
	transport.IdleConnTimeout = maxIdleTime
	return &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

func jobHeader(job *core.Job) http.Header {
	header := http.Header{"X-Job-Id": {printable(job.ID)}, "X-Job-Type": {printable(job.Type)}, "X-Job-Attempt": {strconv.Itoa(job.Attempt)}}
	for _, name := range []string{"traceparent", "tracestate"} {
		if value := job.Meta.String(name); value != "" {
			header.Set(name, printable(value))
		}
	}
	return header
}

// post sends a request and passes the response body to read, unless only the status code counts.
// Its error is a RETRY result. A truncated body is an error.
func (cfg *HTTPConfig) post(ctx context.Context, body []byte, header http.Header, read func(io.Reader) error) (*answer, error) {
	if cfg.Timeout > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, cfg.Timeout, fmt.Errorf("no response within %v", cfg.Timeout))
		defer cancel()
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, cfg.URL, bytes.NewReader(body))
	if err != nil {
		return nil, requestFailure(ctx, err)
	}
	request.Header.Set("Content-Type", "application/json")
	request.Header[checkpointsHeader] = checkpointsOffer
	if cfg.Header != nil {
		for name, values := range *cfg.Header {
			request.Header[http.CanonicalHeaderKey(name)] = values
		}
		request.Host = request.Header.Get("Host") // "" = the URL's
	}
	maps.Copy(request.Header, header)
	response, err := cfg.Client.Do(request)
	if err != nil {
		return nil, requestFailure(ctx, err)
	}
	defer func() { _ = response.Body.Close() }()
	var start bodyStart
	var end bodyEnd
	var content io.Reader = response.Body
	if statusOfCode(response.StatusCode) != core.StatusSuccess {
		content = io.TeeReader(content, &start)
	} else if cfg.Result != ResultCode {
		content = io.TeeReader(content, &end)
	}
	if cfg.Result == ResultCode {
		_, _ = io.CopyN(io.Discard, content, maxIgnoredBody)
	} else if err := read(content); err != nil {
		return nil, requestFailure(ctx, fmt.Errorf("read body: %w", err))
	}
	fatal := phpFatalError.Find(end)
	if fatal != nil {
		return &answer{Response: response, start: fatal, hasCrashed: true}, nil
	}
	return &answer{Response: response, start: start}, nil
}

// answer is a response whose body has been read.
type answer struct {
	*http.Response
	start []byte // the start of an error's body, or nil
	// hasCrashed is set if the body of a success has a fatal error.
	hasCrashed bool
}

func readReply(ctx context.Context, body io.Reader) (*line, error) {
	out := newOutput(ctx)
	if _, err := io.CopyBuffer(out, body, make([]byte, 2<<10)); err != nil {
		return nil, err
	}
	return out.reply(ctx), nil
}

// requestFailure returns RETRY. It unwraps the client's error, which quotes the URL and
// any secret in it.
func requestFailure(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return jobresult.Retry(context.Cause(ctx))
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err
	}
	return jobresult.Retry(fmt.Errorf("no response: %w", err))
}

func responseResult(response *answer, reply *line, mode ResultMode, payloads ...[]byte) error {
	quote := quoteStart(response.start, payloads)
	code := response.StatusCode
	description := fmt.Sprintf("HTTP %d", code)
	status := statusOfCode(code)
	if reply.decides() && (reply.isObject || status == core.StatusSuccess) {
		return reply.outcome(withCause(description, quote))
	}
	if mode == ResultBody || response.hasCrashed {
		status = core.StatusRetry
		description += " without a status in the body"
	}
	if cause := quoteStart([]byte(reply.errorText), payloads); !strings.Contains(quote, cause) {
		description = withCause(description, cause)
	}
	description = withCause(description, quote)
	if code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable {
		delay, ok := retryAfter(response.Header.Get("Retry-After"), time.Now())
		if ok && delay > 0 {
			return jobresult.Throttled(min(delay, maxRetryAfter), errors.New(description))
		}
		if ok {
			return jobresult.Defer(errors.New(description))
		}
	}
	return result(status, errors.New(description), 0)
}

func withCause(description, cause string) string {
	if cause == "" {
		return description
	}
	return description + ": " + cause
}

func statusOfCode(code int) core.ResultStatus {
	switch code {
	case http.StatusBadRequest, http.StatusMethodNotAllowed, http.StatusGone, http.StatusRequestEntityTooLarge,
		http.StatusUnsupportedMediaType, http.StatusUnprocessableEntity, http.StatusNotImplemented:
		return core.StatusFail
	}
	if code >= 200 && code < 300 {
		return core.StatusSuccess
	}
	return core.StatusRetry
}

// retryAfter reads seconds, a Unix time or an HTTP date. A time in the past gives 0.
func retryAfter(value string, now time.Time) (delay time.Duration, ok bool) {
	value = strings.TrimSpace(value)
	if seconds, err := strconv.ParseFloat(value, 64); err == nil && seconds >= 0 {
		return delayOf(seconds*1000, now), true
	}
	at, err := http.ParseTime(value)
	return max(at.Sub(now), 0), err == nil
}
