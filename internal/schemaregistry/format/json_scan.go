package format

import (
	"bytes"
	"encoding/binary"
	"math/bits"
	"strings"
)

// notJSON is the position that a scan returns after an error. No byte is there, so each
// later step fails too.
const notJSON = -1

// at is the byte at a position, or 0 outside the text.
func (d *document) at(p int) byte {
	if uint(p) < uint(len(d.text)) {
		return d.text[p]
	}
	return 0
}

func (d *document) skipSpace(p int) int {
	for c := d.at(p); c <= ' ' && (c == ' ' || c == '\n' || c == '\t' || c == '\r'); c = d.at(p) {
		d.spaces = append(d.spaces, int32(p))
		p++
	}
	return p
}

// addToken returns end.
func (d *document) addToken(kind typeSet, start, end int, escaped bool) int {
	d.tokens = append(d.tokens, token{})
	t := &d.tokens[len(d.tokens)-1]
	t.start, t.end, t.next, t.kind, t.escaped = int32(start), int32(end), int32(len(d.tokens)), kind, escaped
	return end
}

// scanValue adds the tokens of the value at a position, by RFC 8259. It returns the position after it.
func (d *document) scanValue(p, depth int) int {
	switch d.at(p) {
	case '"':
		return d.scanString(p)
	case '{':
		return d.scanNested(p, depth+1, typeObject, '}')
	case '[':
		return d.scanNested(p, depth+1, typeArray, ']')
	case 't':
		return d.scanWord(p, typeBoolean, "true")
	case 'f':
		return d.scanWord(p, typeBoolean, "false")
	case 'n':
		return d.scanWord(p, typeNull, "null")
	}
	end := d.scanNumber(p)
	if end == notJSON && d.python && depth > 0 && p != notJSON {
		return d.scanNonFinite(p)
	}
	return end
}

// scanNonFinite replaces the token that scanNumber has left.
func (d *document) scanNonFinite(p int) int {
	word := nonFiniteAt(d.text[p:])
	if word == "" {
		return notJSON
	}
	d.tokens, d.nonFinite = d.tokens[:len(d.tokens)-1], true
	return d.addToken(typeFraction, p, p+len(word), false)
}

func (d *document) scanWord(p int, kind typeSet, word string) int {
	if !bytes.HasPrefix(d.text[p:], []byte(word)) {
		return notJSON
	}
	return d.addToken(kind, p, p+len(word), false)
}

func (d *document) scanNested(p, depth int, kind typeSet, closing byte) int {
	if depth > maxDepth {
		return notJSON
	}
	own, size := len(d.tokens), int32(0)
	for p = d.skipSpace(d.addToken(kind, p, p+1, false)); d.at(p) != closing; size++ {
		if size > 0 {
			if d.at(p) != ',' {
				return notJSON
			}
			p = d.skipSpace(p + 1)
		}
		if kind == typeObject {
			if p = d.skipSpace(d.scanString(p)); d.at(p) != ':' {
				return notJSON
			}
			p = d.skipSpace(p + 1)
		}
		p = d.skipSpace(d.scanValue(p, depth))
	}
	t := &d.tokens[own]
	t.end, t.next, t.size = int32(p+1), int32(len(d.tokens)), size
	if kind == typeObject && size > 1 && d.repeatsName(own) {
		return notJSON
	}
	return p + 1
}

func (d *document) scanString(start int) int {
	if d.at(start) != '"' {
		return notJSON
	}
	for p, escaped := start+1, false; ; {
		if rest := d.text[p:]; len(rest) >= 8 {
			p += plainBytes(binary.LittleEndian.Uint64(rest))
		}
		switch c := d.at(p); {
		case c == '"':
			return d.addToken(typeString, start, p+1, escaped)
		case c < ' ':
			return notJSON
		case c == '\\':
			if p = d.skipEscape(p + 1); p == notJSON {
				return p
			}
			escaped, d.escaped = true, true
		default:
			p++
		}
	}
}

// plainBytes counts how many of eight bytes come before a quote, a backslash or a control
// character. A subtraction sets the high bit of a byte that was too small for it.
func plainBytes(word uint64) int {
	const each = 0x0101010101010101
	found := ((word ^ each*'"') - each) | ((word ^ each*'\\') - each) | (word - each*' ')
	return bits.TrailingZeros64(found&^word&(each*0x80)) / 8
}

func (d *document) skipEscape(p int) int {
	if strings.IndexByte(`"\/bfnrt`, d.at(p)) >= 0 {
		return p + 1
	}
	if d.at(p) != 'u' || p+5 > len(d.text) || len(bytes.TrimLeft(d.text[p+1:p+5], "0123456789abcdefABCDEF")) > 0 {
		return notJSON
	}
	return p + 5
}

func (d *document) scanNumber(start int) int {
	p, kind := start, typeInteger
	if d.at(p) == '-' {
		p++
	}
	if d.at(p) == '0' {
		p++
	} else {
		p = d.skipDigits(p)
	}
	if d.at(p) == '.' {
		p, kind = d.skipDigits(p+1), typeFraction
	}
	if c := d.at(p); c == 'e' || c == 'E' {
		p++
		if d.at(p) == '+' || d.at(p) == '-' {
			p++
		}
		p, kind = d.skipDigits(p), typeFraction
	}
	return d.addToken(kind, start, p, false)
}

// skipDigits needs at least one.
func (d *document) skipDigits(start int) int {
	p := start
	for d.at(p)-'0' <= 9 {
		p++
	}
	if p == start {
		return notJSON
	}
	return p
}
