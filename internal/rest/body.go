package rest

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// body reads the request's body within the limits, into buffer if it fits.
func (c *call) body(buffer []byte, limit int) ([]byte, error) {
	size := c.r.ContentLength
	if size > int64(limit) {
		return nil, bodyTooLarge(limit)
	}
	if size != 0 { // without a body, the deadline would end the request
		c.extend(c.control.SetReadDeadline, bodyTimeout)
	}
	if size < 0 {
		return io.ReadAll(&meteredBody{call: c, limit: limit})
	}
	if err := c.reserve(bodyCopies * int(size)); err != nil {
		return nil, err
	}
	body := slices.Grow(buffer[:0], int(size))[:size]
	if _, err := io.ReadFull(c.r.Body, body); err != nil {
		return nil, badRequest.errorf("reading the body: %v", err)
	}
	return body, nil
}

// measureBody reads a body that was sent with a length, and has lost it by being unpacked.
// It must not count as a stream, whose status is 200 also if its only record fails.
func (c *call) measureBody(limit int) error {
	if c.r.ContentLength >= 0 || c.r.Header.Get("Content-Length") == "" {
		return nil
	}
	body, err := c.body(nil, limit)
	if err != nil {
		return err
	}
	size := int64(len(body))
	c.reserved -= size // this copy outlives releaseMemory
	c.atEnd(func() { c.memory.release(c.login.Principal, size) })
	c.r.Body, c.r.ContentLength = io.NopCloser(bytes.NewReader(body)), size
	return nil
}

func bodyTooLarge(limit int) error {
	return tooLarge.errorf("the JSON has more than %d bytes: send less at once", limit)
}

// meteredBody reserves memory for a body of unknown length as it arrives.
type meteredBody struct {
	call        *call
	limit, read int
}

func (b *meteredBody) Read(p []byte) (int, error) {
	n, err := b.call.r.Body.Read(p)
	if b.read += n; b.read > b.limit {
		return 0, bodyTooLarge(b.limit)
	}
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, badRequest.errorf("reading the body: %v", err)
	}
	return n, cmp.Or(b.call.reserve(bodyCopies*n), err)
}

// decode reads a body without records. An empty one leaves v as it is.
func (c *call) decode(v any) error {
	body, err := c.body(nil, maxBodyBytes)
	if err != nil || len(body) == 0 {
		return err
	}
	return unmarshal(body, v)
}

// unmarshal refuses unknown fields: a misspelled "value" would write a tombstone.
func unmarshal(text []byte, v any) error {
	return jsonError(json.Unmarshal(text, v, json.RejectUnknownMembers(true), quotedNumbers))
}

// quotedNumbers lets each number of a request be in quotes, as templates and shells write it.
// Keys and values of records are not decoded with it.
var quotedNumbers = json.WithUnmarshalers(json.JoinUnmarshalers(
	json.UnmarshalFromFunc(readQuoted[int16]), json.UnmarshalFromFunc(readQuoted[uint16]),
	json.UnmarshalFromFunc(readQuoted[int32]), json.UnmarshalFromFunc(readQuoted[int64]),
))

func readQuoted[T int16 | uint16 | int32 | int64](d *jsontext.Decoder, number *T) error {
	if d.PeekKind() != '"' {
		return errors.ErrUnsupported // the library reads it
	}
	text, err := d.ReadValue()
	if err != nil {
		return err
	}
	n, err := strconv.ParseInt(string(unquote(text)), 10, 64)
	if *number = T(n); err != nil || int64(*number) != n {
		return fmt.Errorf("%.40s is not a whole number in the range of %T", text, *number)
	}
	return nil
}

// jsonError words an error of the library in terms of the request.
func jsonError(err error) error {
	if e, ok := errors.AsType[*apiError](err); ok {
		return e
	}
	if e, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		return badRequest.errorf("%s: invalid JSON at byte %d: %v", place(e.JSONPointer), e.ByteOffset, e.Err)
	}
	switch e, ok := errors.AsType[*json.SemanticError](err); {
	case err == nil:
		return nil
	case !ok:
		return badRequest.errorf("reading the body: %v", err)
	case errors.Is(e.Err, json.ErrUnknownName):
		return invalid.errorf("%s: unknown field; %s lists the fields", place(e.JSONPointer), openAPIPath)
	case e.Err != nil:
		return invalid.errorf("%s: %.200s", place(e.JSONPointer), e.Err.Error())
	default:
		return invalid.errorf("%s: wrong type; %s has the types", place(e.JSONPointer), openAPIPath)
	}
}

// place formats a pointer like records[2].value.
func place(p jsontext.Pointer) string {
	var text strings.Builder
	for token := range p.Tokens() {
		if strings.Trim(token, "0123456789") == "" {
			text.WriteString("[" + token + "]")
		} else {
			text.WriteString("." + token)
		}
	}
	return fmt.Sprintf("%.200s", cmp.Or(strings.TrimPrefix(text.String(), "."), "the body"))
}

// list is an array of at most maxItems. An item can take far more memory than its text.
type list[T any] []T

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (l *list[T]) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() == 'n' {
		return d.SkipValue()
	}
	*l = list[T]{}
	return eachItem(d, func() error {
		*l = append(*l, *new(T))
		return json.UnmarshalDecode(d, &(*l)[len(*l)-1])
	})
}

// eachItem reads an array of at most maxItems. item reads one of them.
func eachItem(d *jsontext.Decoder, item func() error) error {
	err := expectToken(d, '[', "an array")
	for n := 0; err == nil && d.PeekKind() != ']'; n++ {
		if n == maxItems {
			return tooLarge.errorf("%s has more than %d items: send fewer at once", place(d.StackPointer().Parent()), maxItems)
		}
		err = item()
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
}

func expectToken(d *jsontext.Decoder, kind jsontext.Kind, what string) error {
	token, err := d.ReadToken()
	if err == nil && token.Kind() != kind {
		return invalid.errorf("%s must be %s", place(d.StackPointer()), what)
	}
	return err
}

// unquote returns the text of a valid JSON string, if possible as a part of it.
func unquote(quoted []byte) []byte {
	if bytes.IndexByte(quoted, '\\') < 0 {
		return quoted[1 : len(quoted)-1]
	}
	text, _ := jsontext.AppendUnquote(nil, quoted)
	return text
}

// setting is the value of a config. Callers send it as a string, number or boolean.
type setting string

// UnmarshalJSONFrom implements json.UnmarshalerFrom.
func (s *setting) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if kind := d.PeekKind(); kind != '0' && kind != 't' && kind != 'f' {
		return json.UnmarshalDecode(d, (*string)(s))
	}
	text, err := d.ReadValue()
	*s = setting(text)
	return err
}
