package console

import (
	"encoding/csv"
	"encoding/json"
	"regexp"
	"strconv"
	"strings"
	"time"
)

func csvWriter(w *csv.Writer) func(*message) error {
	rows := [][]string{{"partition", "offset", "timestamp", "key", "value", "headers"}}
	return func(m *message) error {
		headers, err := json.Marshal(m.Headers)
		if err != nil {
			return err
		}
		row := []string{
			strconv.Itoa(int(m.Partition)), strconv.FormatInt(m.Offset, 10), m.Time.Format(time.RFC3339Nano),
			noFormula(m.Key.Text), noFormula(m.Value.Text), strings.ReplaceAll(string(headers), ";", `\u003b`),
		}
		if key, value := m.decoderNotes(); key != "" || value != "" {
			if row = append(row, noFormula(key), noFormula(value)); rows != nil {
				rows[0] = append(rows[0], "key_decoder", "value_decoder")
			}
		}
		err = w.WriteAll(append(rows, row))
		rows = nil
		return err
	}
}

// formula finds where a spreadsheet may begin a cell with a formula. One that splits at
// semicolons or tabs does not see the quotes of the row, so a line end splits too.
var formula = regexp.MustCompile(`(^|[;\t\r\n])([ "]*[=+\-@])`)

// noFormula keeps a spreadsheet from executing a text.
func noFormula(text string) string {
	if _, err := strconv.ParseFloat(text, 64); err == nil {
		return text
	}
	return formula.ReplaceAllString(text, "$1'$2")
}
