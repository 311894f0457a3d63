package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"ottla/internal/textfile"
)

const recipe = `To write a record for each row, pipe the file through DuckDB: see "CSV, Parquet and JSON files" in docs/input.md`

// binaryFile is a kind of file that has no lines. No text begins with its signature.
type binaryFile struct{ signature, kind, remedy string }

var binaryFiles = []binaryFile{
	{"PAR1\x15", "a Parquet file", recipe},
	{"Obj\x01", "an Avro file", recipe},
	{"ARROW1\x00\x00", "an Arrow file", recipe},
	{"SQLite format 3\x00", "a SQLite database", recipe},
	{"\x80\x04\x95", "a pickle of Python", "Save the data as Parquet. " + recipe},
	{"\x80\x05\x95", "a pickle of Python", "Save the data as Parquet. " + recipe},
	{"PK\x03\x04", "a ZIP archive or an Excel workbook", "Unpack it, or save the sheet as CSV. " + recipe},
	{"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "an Excel workbook or a similar document", "Save the sheet as CSV. " + recipe},
	{"\x1f\x8b\x08", "compressed with gzip", "Pipe it through 'gzip -dc'. " + recipe},
	{"\x28\xb5\x2f\xfd", "compressed with zstd", "Pipe it through 'zstd -dc'. " + recipe},
	{"\xfd7zXZ\x00", "compressed with xz", "Pipe it through 'xz -dc'. " + recipe},
	{"\x04\x22\x4d\x18", "compressed with lz4", "Pipe it through 'lz4 -dc'. " + recipe},
	{"BZh91AY&SY", "compressed with bzip2", "Pipe it through 'bzip2 -dc'. " + recipe},
}

// orcFile has a signature that text can have too, so the bytes after it decide.
var orcFile = binaryFile{"ORC", "an ORC file", "Convert it to Parquet. " + recipe}

func (f binaryFile) refusal() error {
	return fmt.Errorf("the input is %s, and its lines are not records. %s. To send the file as one record, use --whole", f.kind, f.remedy)
}

// beginsAsBinary looks for bytes that neither text nor the usual delimiters have.
func beginsAsBinary(data []byte) bool {
	return bytes.ContainsAny(data[:min(len(data), 4)], "\x00\x12")
}

func binaryFileOf(line []byte) (_ binaryFile, found bool) {
	if rest, ok := bytes.CutPrefix(line, []byte(orcFile.signature)); ok && beginsAsBinary(rest) {
		return orcFile, true
	}
	head := string(line[:min(len(line), 16)])
	if len(head) > 4 && strings.HasPrefix(head, "BZh") { // the next byte is the level
		head = "BZh9" + head[4:]
	}
	i := slices.IndexFunc(binaryFiles, func(f binaryFile) bool { return strings.HasPrefix(head, f.signature) })
	if i < 0 {
		return binaryFile{}, false
	}
	return binaryFiles[i], true
}

// wideText is the signature of text whose lines would be cut inside a character: three
// characters of UTF-16 without a byte order mark. Other NUL bytes may be binary records.
const wideText = `^\x00?(?:[^\x00-\x08\x0b\x0c\x0e-\x1f]\x00){3}`

// markOfUTF32 is big-endian. textfile refuses the other order, which begins as UTF-16 does.
const markOfUTF32 = "\x00\x00\xfe\xff\x00"

// numberedLine is a result of textfile.Lines.
type numberedLine struct {
	text   []byte
	number int
	err    error
}

func (l numberedLine) blank() bool { return len(bytes.TrimSpace(l.text)) == 0 }

// checkedLines refuses input that would become junk if each line were a record. It judges by the
// first line that is not blank, and waits for the next only if the first is suspect.
type checkedLines struct {
	lines   *textfile.Lines
	warn    func(line int, text string)
	checked bool
	ahead   []numberedLine
	// array is the number of the only line so far, if that is an array of JSON objects.
	array int
}

func (c *checkedLines) read() numberedLine {
	if len(c.ahead) == 0 {
		return c.readNew()
	}
	line := c.ahead[0]
	c.ahead = c.ahead[1:]
	return line
}

func (c *checkedLines) readNew() numberedLine {
	text, err := c.lines.Next()
	return numberedLine{text, c.lines.Number, err}
}

// peek returns the next line that is not blank, unless there are many blank lines.
func (c *checkedLines) peek() numberedLine {
	const maxAhead = 16
	for {
		next := c.readNew()
		if c.ahead = append(c.ahead, next); next.err != nil || !next.blank() || len(c.ahead) == maxAhead {
			return next
		}
	}
}

func (c *checkedLines) next() numberedLine {
	line := c.read()
	switch {
	case errors.Is(line.err, io.EOF) && c.array > 0:
		c.warn(c.array, "the whole JSON array is one record. "+recipe)
	case line.err != nil || line.blank():
	case c.checked:
		c.array = 0
	default:
		c.checked = true
		line.err = c.check(line)
	}
	return line
}

func (c *checkedLines) check(first numberedLine) error {
	if regexp.MustCompile(wideText).Match(first.text) || bytes.HasPrefix(first.text, []byte(markOfUTF32)) {
		return fmt.Errorf("line %d: %w", first.number, textfile.ErrNUL)
	}
	if file, found := binaryFileOf(first.text); found {
		return c.checkBinary(first, file)
	}
	if string(first.text) == orcFile.signature && beginsAsBinary(c.peek().text) { // a line feed follows the signature
		return orcFile.refusal()
	}
	return c.checkJSON(first)
}

// checkBinary accepts a file that no line break has cut: it is all of the input, or the next line is such a file too.
func (c *checkedLines) checkBinary(first numberedLine, file binaryFile) error {
	next := c.peek()
	if other, _ := binaryFileOf(next.text); !errors.Is(next.err, io.EOF) && other != file {
		return file.refusal()
	}
	c.warn(first.number, fmt.Sprintf("the record is %s, and is sent as it is. %s", file.kind, file.remedy))
	return nil
}

func (c *checkedLines) checkJSON(first numberedLine) error {
	text := bytes.TrimSpace(first.text)
	if bytes.HasPrefix(text, []byte("[{")) && bytes.HasSuffix(text, []byte("}]")) {
		c.array = first.number
	}
	if !bytes.ContainsAny(text[:1], "[{") || bytes.HasSuffix(text, []byte(":")) || !errors.Is(readJSON(text), io.ErrUnexpectedEOF) {
		return nil
	}
	next := c.peek()
	if next.err == nil && !next.blank() && !errors.As(readJSON(text, next.text), new(*json.SyntaxError)) {
		return spreadJSONError(text[0])
	}
	return nil
}

// readJSON reads one value from some lines. It accepts the numbers that Python adds to JSON.
func readJSON(lines ...[]byte) error {
	text := strings.NewReplacer("NaN", "0", "Infinity", "0").Replace(string(bytes.Join(lines, []byte("\n"))) + "\n")
	return json.NewDecoder(strings.NewReader(text)).Decode(new(json.RawMessage))
}

func spreadJSONError(bracket byte) error {
	remedy := "Pipe it through 'jq -c .' to get a line for each object"
	if bracket == '[' {
		remedy = recipe
	}
	return fmt.Errorf(`the input is JSON that spans several lines, and its lines are not records. %s. `+
		`To send the file as one record, use --whole, and to send its lines anyway, use -D '\n'`, remedy)
}
