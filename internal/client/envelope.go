package client

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The JSON envelope of a record matches kcat's byte for byte. It is one object per
// line, with this field order:
//
//	{"topic":str,"partition":int,"offset":int,"tstype":"create"|"logappend","ts":int,
//	 "broker":int,"headers":[name,value|null,…],"key":str|null,"payload":str|null}
//
// headers is omitted if there are none. Strings hold the record's raw bytes, even
// invalid UTF-8, so `consume -J | produce -J` is lossless.

// AppendEnvelope appends the envelope of r with a newline. broker is the node
// id that it was read from.
func AppendEnvelope(b []byte, r *kgo.Record, broker int32) []byte {
	b = append(b, `{"topic":`...)
	b = appendJSONString(b, []byte(r.Topic))
	b = append(b, `,"partition":`...)
	b = strconv.AppendInt(b, int64(r.Partition), 10)
	b = append(b, `,"offset":`...)
	b = strconv.AppendInt(b, r.Offset, 10)
	switch r.Attrs.TimestampType() {
	case 0:
		b = append(b, `,"tstype":"create","ts":`...)
		b = strconv.AppendInt(b, r.Timestamp.UnixMilli(), 10)
	case 1:
		b = append(b, `,"tstype":"logappend","ts":`...)
		b = strconv.AppendInt(b, r.Timestamp.UnixMilli(), 10)
	}
	b = append(b, `,"broker":`...)
	b = strconv.AppendInt(b, int64(broker), 10)
	if len(r.Headers) > 0 {
		b = append(b, `,"headers":[`...)
		for i, h := range r.Headers {
			if i > 0 {
				b = append(b, ',')
			}
			b = appendJSONString(b, []byte(h.Key))
			b = append(b, ',')
			b = appendNullable(b, h.Value)
		}
		b = append(b, ']')
	}
	b = append(b, `,"key":`...)
	b = appendNullable(b, r.Key)
	b = append(b, `,"payload":`...)
	b = appendNullable(b, r.Value)
	return append(b, '}', '\n')
}

func appendNullable(b, data []byte) []byte {
	if data == nil {
		return append(b, "null"...)
	}
	return appendJSONString(b, data)
}

const hexDigits = "0123456789ABCDEF"

// appendJSONString quotes like yajl, the library that kcat uses. It escapes only what
// JSON requires. Bytes above 127 are unchanged.
func appendJSONString(b, data []byte) []byte {
	b = append(b, '"')
	for _, c := range data {
		switch c {
		case '"', '\\':
			b = append(b, '\\', c)
		case '\n':
			b = append(b, `\n`...)
		case '\r':
			b = append(b, `\r`...)
		case '\t':
			b = append(b, `\t`...)
		case '\f':
			b = append(b, `\f`...)
		case '\b':
			b = append(b, `\b`...)
		default:
			if c < ' ' {
				b = append(b, `\u00`...)
				b = append(b, hexDigits[c>>4], hexDigits[c&15])
			} else {
				b = append(b, c)
			}
		}
	}
	return append(b, '"')
}
