package rest

import (
	"cmp"
	"context"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

const (
	mediaJSON = "application/json"
	mediaV2   = "application/vnd.kafka.v2+json"
)

// object is a JSON object in a response.
type object = map[string]any

// call is one request.
type call struct {
	*Service
	w       http.ResponseWriter
	r       *http.Request
	control *http.ResponseController
	login   Login
	kafka   *kafkaClient

	ctx    context.Context // see renew
	cancel context.CancelFunc

	status    int
	mediaType string
	started   bool // the status was sent

	spare    []byte // its capacity is free for decoded base64
	reserved int64
	cleanups []func()
}

func newCall(s *Service, w http.ResponseWriter, r *http.Request) *call {
	c := &call{Service: s, w: w, r: r, control: http.NewResponseController(w), ctx: r.Context(), cancel: func() {}, status: http.StatusOK, mediaType: mediaV2}
	if strings.HasPrefix(strings.TrimPrefix(r.URL.Path, embeddedPrefix), "/v3/") || r.Header.Get("Accept") == mediaJSON {
		c.mediaType = mediaJSON
	}
	return c
}

// renew gives the next step of a request its time.
func (c *call) renew() {
	c.cancel()
	c.ctx, c.cancel = context.WithTimeout(c.r.Context(), kafkaTimeout)
}

func (c *call) atEnd(f func()) { c.cleanups = append(c.cleanups, f) }

func (c *call) finish() {
	c.cancel()
	c.releaseMemory()
	for _, f := range c.cleanups {
		f()
	}
}

// interrupt ends the waiting for the caller, but lets a last message out. Setting a
// deadline fails only on a closed connection.
func (c *call) interrupt() {
	_ = c.control.SetReadDeadline(time.Now())
	_ = c.control.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
}

// extend moves a deadline of the connection, unless the request has ended.
func (c *call) extend(set func(time.Time) error, d time.Duration) {
	if _ = set(time.Now().Add(d)); c.r.Context().Err() != nil {
		c.interrupt()
	}
}

// alive returns why a long request must end.
func (c *call) alive() error {
	switch l := c.login; {
	case c.r.Context().Err() != nil:
		return retriable.errorf("the node is shutting down: use another node")
	case l.Revoked(), !l.Expires.IsZero() && time.Now().After(l.Expires):
		return unauthenticated.errorf("the login has expired or was revoked")
	}
	return nil
}

// respond sends an error, no content for nil, bytes as they are, and all else as JSON.
func (c *call) respond(reply any, err error) {
	switch {
	case c.started:
		return
	case err != nil:
		reply, c.status = describeError(err), codeOf(err).status()
	case reply == nil:
		c.status = http.StatusNoContent
	}
	body, ok := reply.([]byte)
	if !ok && reply != nil {
		body = appendJSON(nil, reply)
	}
	if c.status == http.StatusTooManyRequests || c.status == http.StatusRequestEntityTooLarge {
		c.w.Header().Set("Connection", "close") // otherwise the server first waits for the body
	}
	c.w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_ = c.write(body) // the caller is gone
}

func (c *call) write(data []byte) error {
	c.extend(c.control.SetWriteDeadline, writeTimeout)
	if !c.started {
		h := c.w.Header()
		h.Set("Content-Type", c.mediaType)
		h.Set("X-Content-Type-Options", "nosniff")
		h.Set("Cache-Control", "no-store")
		switch c.status {
		case http.StatusUnauthorized:
			h.Set("WWW-Authenticate", `Basic realm="ottla"`)
		case http.StatusTooManyRequests:
			h.Set("Retry-After", cmp.Or(h.Get("Retry-After"), "1"))
		}
		c.w.WriteHeader(c.status)
		c.started = true
	}
	_, err := c.w.Write(data)
	return err
}

// send returns when the connection has taken data.
func (c *call) send(data []byte) error {
	if err := c.write(data); err != nil {
		return err
	}
	return c.control.Flush()
}

// baseURL is the address under which the caller has reached the service.
func (c *call) baseURL() string {
	if c.r.TLS != nil || c.r.Header.Get("X-Forwarded-Proto") == "https" {
		return "https://" + c.r.Host
	}
	return "http://" + c.r.Host
}

// number returns a parameter of the query that is not negative, and at most limit.
func (c *call) number(name string, fallback, limit int) (int, error) {
	query := c.r.URL.Query()
	if !query.Has(name) {
		return fallback, nil
	}
	n, err := strconv.ParseUint(query.Get(name), 10, 63)
	if err != nil {
		return 0, badRequest.errorf("%s must be a whole number from 0, not %.40q", name, query.Get(name))
	}
	return int(min(n, uint64(limit))), nil
}

// writeOptions leave the JSON of records as it is, but for white space.
var writeOptions = json.JoinOptions(json.Deterministic(true), jsontext.AllowInvalidUTF8(true), jsontext.AllowDuplicateNames(true), jsontext.PreserveRawStrings(true))

func appendJSON(dst []byte, v any) []byte {
	text, err := json.Marshal(v, writeOptions)
	if err != nil {
		panic(err) // only the package's own types get here
	}
	return append(dst, text...)
}

func appendInt(dst []byte, before string, n int64) []byte {
	return strconv.AppendInt(append(dst, before...), n, 10)
}
