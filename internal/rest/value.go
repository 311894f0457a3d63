package rest

import (
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"ottla/internal/client"
	"ottla/internal/textfile"
)

// The codes of getValue. They are Ottla's own.
const (
	noValue          code = 40420
	searchTooLarge   code = 42220
	searchIncomplete code = 50320
)

const (
	defaultSearchBytes = 256 << 20
	searchMemory       = 4 << 20 // a fetch, as it arrives and decompressed
)

var valueParameters = []string{"key", "key_format", "format", "partition", "partitioner", "max_bytes"}

// getValue answers with the newest committed record of a key.
func getValue(c *call) (any, error) {
	c.mediaType = mediaJSON
	p := &page{call: c, detailed: true, remedy: func(*kgo.Record) string { return "binary fits all data" }}
	q, err := c.keyQuery(p)
	if err != nil {
		return nil, err
	}
	if err := cmp.Or(c.readers.await(c), c.reserve(searchMemory)); err != nil {
		return nil, err
	}
	found, err := client.Newest(c.ctx, c.kafka.Client, q)
	c.readers.note(c.kafka)
	c.releaseMemory()
	if err != nil {
		return nil, searchError(err)
	}
	if err := found.Absence(); err != nil {
		return nil, noValue.errorf("%s", strings.Join(append([]string{err.Error()}, found.Notes()...), "; "))
	}
	if err := p.item(found.Record); err != nil {
		return nil, err
	}
	out := appendJSON(append(p.out[:len(p.out)-1], `,"others":`...), found.Others)
	return fmt.Appendf(out, `,"open_transaction":%t}`+"\n", found.Open), nil
}

// keyQuery also gives p its formats.
func (c *call) keyQuery(p *page) (q client.KeyQuery, _ error) {
	query := c.r.URL.Query()
	for name := range query {
		if !slices.Contains(valueParameters, name) {
			return q, badRequest.errorf("%v", textfile.Unknown("parameter", name, valueParameters))
		}
	}
	var errs [4]error
	var maxBytes int
	p.value, errs[0] = parseReadFormat(query.Get("format"))
	p.key, errs[1] = parseReadFormat(query.Get("key_format"))
	q.Key, errs[2] = c.parseKey(query, p.key)
	if maxBytes, errs[3] = c.number("max_bytes", defaultSearchBytes, math.MaxInt); errs[3] == nil && maxBytes == 0 {
		errs[3] = badRequest.errorf("max_bytes must be at least 1")
	}
	t, err := c.topic(false)
	if err = cmp.Or(cmp.Or(errs[:]...), err); err != nil {
		return q, err
	}
	q.Topic, q.Partitioner, q.MaxBytes, q.Timeout = *t.Topic, query.Get("partitioner"), int64(maxBytes), leaderTimeout
	chosen, err := parsePartitions(t, query["partition"])
	for _, p := range chosen {
		q.Partitions = append(q.Partitions, p.Number)
	}
	return q, err
}

func (c *call) parseKey(query url.Values, f dataFormat) (client.Key, error) {
	text := query.Get("key")
	switch {
	case len(query["key"]) != 1:
		return client.Key{}, badRequest.errorf("give the parameter key once, with percent-encoding")
	case f == asString:
		return client.Key{Bytes: []byte(text)}, nil
	case f == asBinary:
		data, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(strings.ReplaceAll(text, " ", "+"), "=")) // a + in a query
		if err != nil {
			err = badRequest.errorf("the key is not base64: %v", err)
		}
		return client.Key{Bytes: data}, err
	case query.Get("partitioner") != "":
		return client.Key{}, badRequest.errorf("a partitioner needs the bytes of the key: give key_format=string or key_format=binary")
	case f == asJSON:
		return client.Key{Bytes: []byte(text), JSON: true}, nil
	}
	return client.Key{Bytes: []byte(text), JSON: f == asAuto, Codec: c.kafka.schemas}, nil
}

// searchError never has the status 404, which would say that the key has no value.
func searchError(err error) error {
	switch {
	case errors.As(err, new(*client.InputError)):
		return badRequest.errorf("%v", err)
	case codeOf(err) == unauthorized:
		return err
	case errors.Is(err, client.ErrSearchLimit):
		return searchTooLarge.errorf("%v: give partition or partitioner, raise max_bytes, or use ottla get", err)
	case errors.Is(err, client.ErrKeyNotDecoded) && codeOf(err) != retriable:
		return undecodable.errorf("%v; key_format=string or key_format=binary compares bytes", err)
	case errors.As(err, new(*kgo.ErrDecompressTooLarge)):
		return undecodable.errorf("%s", client.Explain(err))
	}
	return searchIncomplete.errorf("the search could not be completed: %s", client.Explain(err))
}
