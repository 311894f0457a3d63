// Package iceberg appends to Apache Iceberg tables of format version 2 and expires their snapshots,
// through a REST catalog. It knows nothing of Kafka. The rejected alternative is iceberg-go, which would
// double the size of the program.
//
// Start reading at Catalog and Table, then append.go and expire.go.
package iceberg

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"slices"
	"strings"
)

// Name is the levels of a namespace, and then a table.
type Name []string

// ParseName reads NAMESPACE.TABLE.
func ParseName(text string) (Name, error) {
	name := strings.Split(text, ".")
	if len(name) < 2 || slices.Contains(name, "") {
		return nil, fmt.Errorf("%q is not NAMESPACE.TABLE, such as kafka.orders", text)
	}
	return name, nil
}

func (n Name) String() string { return strings.Join(n, ".") }

func (n Name) namespace() []string { return n[:len(n)-1] }

func (n Name) table() string { return n[len(n)-1] }

// StatusError is an answer of the catalog other than success.
type StatusError struct {
	Status  int
	Message string
}

func (e *StatusError) Error() string {
	return fmt.Sprintf("the catalog answers %d %s: %.400q", e.Status, http.StatusText(e.Status), e.Message)
}

// HasStatus reports whether err is an answer with one of these codes.
func HasStatus(err error, codes ...int) bool {
	answer, ok := errors.AsType[*StatusError](err)
	return ok && slices.Contains(codes, answer.Status)
}

// object is JSON for a request.
type object = map[string]any

// properties are settings in an answer. A number or boolean in place of a string is taken as its text.
type properties map[string]string

func (p *properties) UnmarshalJSON(text []byte) error {
	var values map[string]json.RawMessage
	err := json.Unmarshal(text, &values)
	*p = properties{}
	for name, raw := range values {
		var value string
		if json.Unmarshal(raw, &value) != nil {
			value = string(raw)
		}
		(*p)[name] = value
	}
	return err
}

// maxAnswerBytes limits a table's metadata, which grows with its snapshots.
const maxAnswerBytes = 256 << 20

// Catalog is a client of a REST catalog. It repeats no request.
type Catalog struct {
	client *http.Client
	base   string
	config map[string]string
}

// Connect asks the catalog at a URL where a warehouse is. warehouse may be empty.
func Connect(ctx context.Context, client *http.Client, address, warehouse string) (*Catalog, error) {
	c, path := &Catalog{client, strings.TrimSuffix(address, "/") + "/v1", map[string]string{}}, "/config"
	if warehouse != "" {
		path += "?warehouse=" + url.QueryEscape(warehouse)
	}
	var config struct{ Defaults, Overrides properties }
	if err := c.call(ctx, path, nil, &config); err != nil {
		return nil, err
	}
	maps.Copy(c.config, config.Defaults)
	maps.Copy(c.config, config.Overrides)
	if prefix := c.config["prefix"]; prefix != "" {
		c.base += "/" + strings.Trim(prefix, "/")
	}
	return c, nil
}

func (c *Catalog) namespacePath(levels []string) string {
	var escaped []string
	for _, level := range levels {
		escaped = append(escaped, url.PathEscape(level))
	}
	return "/namespaces/" + strings.Join(escaped, cmp.Or(c.config["namespace-separator"], "%1F"))
}

func (c *Catalog) tablePath(name Name) string {
	return c.namespacePath(name.namespace()) + "/tables/" + url.PathEscape(name.table())
}

func (c *Catalog) loadPath(name Name, which Snapshots) string {
	return c.tablePath(name) + "?snapshots=" + string(which)
}

// call sends a GET, or a POST if there is a body.
func (c *Catalog) call(ctx context.Context, path string, body object, answer any) error {
	_, err := c.send(ctx, path, nil, body, answer)
	return err
}

// send is call with more headers. It returns the size of the answer.
func (c *Catalog) send(ctx context.Context, path string, header http.Header, body object, answer any) (size int, err error) {
	method, content := http.MethodGet, []byte(nil)
	if body != nil {
		method = http.MethodPost
		if content, err = json.Marshal(body); err != nil {
			return 0, err
		}
	}
	req, err := http.NewRequestWithContext(ctx, method, c.base+path, bytes.NewReader(content))
	if err != nil {
		return 0, err
	}
	maps.Copy(req.Header, header)
	req.Header.Set("Content-Type", "application/json")
	resp, err := c.client.Do(req)
	if err != nil {
		return 0, fmt.Errorf("no answer from the catalog: %w", err)
	}
	defer func() { _ = resp.Body.Close() }()
	return readAnswer(resp, answer)
}

func readAnswer(resp *http.Response, answer any) (size int, _ error) {
	body, refused := io.LimitReader(resp.Body, maxAnswerBytes), resp.StatusCode/100 != 2
	if answer == nil && !refused { // the answer to a commit has all snapshots
		_, err := io.Copy(io.Discard, body)
		return 0, err
	}
	text, err := io.ReadAll(body)
	switch {
	case refused:
		var refusal struct{ Error struct{ Message string } }
		_ = json.Unmarshal(text, &refusal) // a proxy sends other text
		return 0, &StatusError{resp.StatusCode, cmp.Or(refusal.Error.Message, string(text))}
	case len(text) == maxAnswerBytes:
		return 0, fmt.Errorf("%w: its metadata has more than %d bytes: expire its snapshots", ErrUnsupported, maxAnswerBytes)
	case err == nil:
		err = json.Unmarshal(text, answer)
	}
	if err != nil {
		return 0, fmt.Errorf("the catalog's answer cannot be read: %w", err)
	}
	return len(text), nil
}

// Snapshots says which snapshots Load needs.
type Snapshots string

// The choices of Snapshots.
const (
	AllSnapshots Snapshots = "all"
	// RefSnapshots are the newest of each branch and tag.
	RefSnapshots Snapshots = "refs"
)

// Load returns the current metadata of a table.
func (c *Catalog) Load(ctx context.Context, name Name, which Snapshots) (*Table, error) {
	var answer struct {
		Metadata Table
		Config   properties
	}
	size, err := c.send(ctx, c.loadPath(name, which), nil, nil, &answer)
	if err != nil {
		return nil, fmt.Errorf("table %s: %w", name, err)
	}
	t := &answer.Metadata
	t.Bytes, t.catalog, t.name, t.token = size, c, name, answer.Config["token"]
	return t, t.check()
}
