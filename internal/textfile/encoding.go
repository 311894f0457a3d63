package textfile

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"unicode/utf16"
	"unicode/utf8"
)

// ErrEncoding is part of every error about the encoding of a text.
var ErrEncoding = errors.New("save the text as UTF-8")

// ErrNotUTF8 refuses text in a code page.
var ErrNotUTF8 = fmt.Errorf("the text is not UTF-8, perhaps Latin-1 or Windows-1252; %w", ErrEncoding)

var (
	errNUL      = fmt.Errorf("a NUL byte, as in binary data or in UTF-16 without a byte order mark; %w", ErrEncoding)
	errUnmarked = fmt.Errorf("the text looks like UTF-16 without a byte order mark; %w", ErrEncoding)
	errUTF32    = fmt.Errorf("the text is UTF-32; %w", ErrEncoding)
	errBroken   = fmt.Errorf("the text begins as UTF-16, but has half a character; %w", ErrEncoding)
)

// decoded returns a reader that converts in if it is UTF-16. It waits for one line at most.
func decoded(in *bufio.Reader) (io.Reader, error) {
	head, err := in.ReadSlice('\n')
	head = bytes.Clone(head)
	var all io.Reader = bytes.NewReader(head)
	switch {
	case err == nil, errors.Is(err, bufio.ErrBufferFull):
		all = io.MultiReader(all, in)
	case !errors.Is(err, io.EOF):
		return nil, err
	}
	begins := func(mark string) bool { return bytes.HasPrefix(head, []byte(mark)) }
	switch {
	case begins("\xff\xfe\x00\x00"), begins("\x00\x00\xfe\xff"):
		return nil, errUTF32
	case begins("\xff\xfe"):
		return &utf16Reader{in: bufio.NewReader(all), order: binary.LittleEndian}, nil
	case begins("\xfe\xff"):
		return &utf16Reader{in: bufio.NewReader(all), order: binary.BigEndian}, nil
	case resemblesUTF16(head, binary.LittleEndian), resemblesUTF16(head, binary.BigEndian):
		return nil, errUnmarked
	}
	return all, nil
}

// resemblesUTF16 reports whether a line, taken as UTF-16, is mostly ASCII and has no control
// characters. Binary numbers and the header of a schema have them.
func resemblesUTF16(line []byte, order binary.ByteOrder) bool {
	ascii := 0
	for i := 0; i+1 < len(line); i += 2 {
		switch unit := order.Uint16(line[i:]); {
		case unit < ' ' && unit != '\t' && unit != '\r' && unit != '\n':
			return false
		case unit < utf8.RuneSelf:
			ascii++
		}
	}
	return ascii > max(2, len(line)/4)
}

// utf16Reader converts UTF-16 to UTF-8. The decoder of golang.org/x/text would replace a
// broken character without an error.
type utf16Reader struct {
	in    *bufio.Reader
	order binary.ByteOrder
	pair  [2]byte
	out   bytes.Buffer
	err   error
}

func (u *utf16Reader) Read(p []byte) (int, error) {
	if u.out.Len() == 0 {
		for r := rune(0); u.err == nil && r != '\n' && u.out.Len() < len(p); {
			if r, u.err = u.character(); u.err == nil {
				u.out.WriteRune(r)
			}
		}
	}
	if u.out.Len() == 0 {
		return 0, u.err
	}
	return u.out.Read(p)
}

func (u *utf16Reader) character() (rune, error) {
	first, err := u.unit()
	if err != nil || !utf16.IsSurrogate(first) {
		return first, err
	}
	second, err := u.unit()
	if err != nil && !errors.Is(err, io.EOF) {
		return 0, err
	}
	if r := utf16.DecodeRune(first, second); r != utf8.RuneError {
		return r, nil
	}
	return 0, errBroken
}

func (u *utf16Reader) unit() (rune, error) {
	switch _, err := io.ReadFull(u.in, u.pair[:]); {
	case errors.Is(err, io.ErrUnexpectedEOF):
		return 0, errBroken
	case err != nil:
		return 0, err
	}
	return rune(u.order.Uint16(u.pair[:])), nil
}
