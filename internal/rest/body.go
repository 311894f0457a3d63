package rest

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
)

// body reads the request's body within the limits.
func (c *call) body(limit int) ([]byte, error) {
	size := c.r.ContentLength
	if size > int64(limit) {
		return nil, bodyTooLarge(limit)
	}
	if size < 0 {
		return io.ReadAll(&meteredBody{call: c, limit: limit})
	}
	if err := c.reserve(bodyCopies * int(size)); err != nil {
		return nil, err
	}
	body := make([]byte, size)
	if _, err := io.ReadFull(c.r.Body, body); err != nil {
		return nil, badRequest.errorf("reading the body: %v", err)
	}
	return body, nil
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
	body, err := c.body(maxBodyBytes)
	if err != nil || len(body) == 0 {
		return err
	}
	return unmarshal(body, v)
}

// unmarshal refuses unknown fields: a misspelled "value" would write a tombstone.
func unmarshal(text []byte, v any) error {
	return jsonError(json.Unmarshal(text, v, json.RejectUnknownMembers(true)))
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
	if d.PeekKind() != '[' {
		return json.UnmarshalDecode(d, (*[]T)(l))
	}
	*l = list[T]{}
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != ']' {
		if len(*l) == maxItems {
			return tooLarge.errorf("%s has more than %d items: send fewer at once", place(d.StackPointer().Parent()), maxItems)
		}
		if d.PeekKind() == 'n' {
			_ = d.SkipValue() // for its place
			return invalid.errorf("%s must not be null", place(d.StackPointer()))
		}
		*l = append(*l, *new(T))
		err = json.UnmarshalDecode(d, &(*l)[len(*l)-1])
	}
	if err == nil {
		_, err = d.ReadToken()
	}
	return err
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
