package textfile

import (
	"bytes"
	"errors"
	"fmt"
	"unicode/utf16"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

var (
	// ErrEncoding is part of every error about the encoding of a text.
	ErrEncoding = errors.New("save the text as UTF-8")
	// ErrNotUTF8 refuses text in a code page.
	ErrNotUTF8 = fmt.Errorf("the text is not UTF-8, perhaps Latin-1 or Windows-1252; %w", ErrEncoding)
	// ErrNUL refuses what is not text, or is text in an encoding that is not read.
	ErrNUL = fmt.Errorf("a NUL byte, as in binary data, in UTF-32 or in UTF-16 without a byte order mark; %w", ErrEncoding)

	errBroken = fmt.Errorf("the text begins as UTF-16, but has half a character; %w", ErrEncoding)
)

// decoder follows a byte order mark, and leaves bytes without one as they are. It stops with an
// error where the library alone would replace half a character, or take UTF-32 for UTF-16.
type decoder struct {
	transform.Transformer
	begun, wide bool
}

func newDecoder() *decoder { return &decoder{Transformer: unicode.BOMOverride(transform.Nop)} }

func (d *decoder) Transform(dst, src []byte, atEOF bool) (nDst, nSrc int, err error) {
	at := 0 // in src, after the mark
	if !d.begun {
		at, d.wide = 2, beginsWithUnit(src, 0xfe, 0xff)
		// The library waits for three bytes, but the first line of a pipe may be shorter.
		atEOF = atEOF || len(src) < 3 && bytes.Contains(src, []byte("\n"))
	}
	nDst, nSrc, err = d.Transformer.Transform(dst, src, atEOF)
	if d.begun = d.begun || nSrc > 0; !d.wide {
		return nDst, nSrc, err
	}
	for i, r := range string(dst[:nDst]) {
		switch {
		case r == 0:
			return i, at, ErrNUL
		case r == utf8.RuneError && !beginsWithUnit(src[at:], 0xff, 0xfd):
			return i, at, errBroken
		}
		at += 2 * utf16.RuneLen(r)
	}
	return nDst, nSrc, err
}

// beginsWithUnit looks for a unit of UTF-16 in both byte orders.
func beginsWithUnit(data []byte, high, low byte) bool {
	return bytes.HasPrefix(data, []byte{high, low}) || bytes.HasPrefix(data, []byte{low, high})
}
