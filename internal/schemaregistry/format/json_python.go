package format

import (
	"bytes"
	"encoding/json"
	"slices"
)

// nonFiniteWords are the numbers that Python's json.dumps writes although JSON lacks them.
// pandas uses NaN for an empty cell of any type. Readers of records accept these words inside
// an object or array. Whatever checks or writes records does not.
var nonFiniteWords = []string{"NaN", "Infinity", "-Infinity"}

// nonFiniteAt returns the word with which a text begins, or "".
func nonFiniteAt(text []byte) string {
	for _, word := range nonFiniteWords {
		if len(text) >= len(word) && string(text[:len(word)]) == word {
			return word
		}
	}
	return ""
}

func isNonFinite(number json.Number) bool { return slices.Contains(nonFiniteWords, string(number)) }

// StrictJSON returns JSON as it is, and Python's JSON with quotes around NaN, Infinity and
// -Infinity. ok is false for any other text.
func StrictJSON(text []byte) (_ []byte, ok bool) {
	if json.Valid(text) {
		return text, true
	}
	if start := bytes.TrimLeft(text, " \t\r\n"); len(start) == 0 || start[0] != '{' && start[0] != '[' {
		return text, false
	}
	if quoted := quoteNonFinite(text); len(quoted) > len(text) && json.Valid(quoted) {
		return quoted, true
	}
	return text, false
}

func quoteNonFinite(text []byte) (quoted []byte) {
	copied, inString := 0, false
	for i := 0; i < len(text); i++ {
		switch {
		case text[i] == '"':
			inString = !inString
		case inString && text[i] == '\\':
			i++
		case !inString:
			end := i + len(nonFiniteAt(text[i:]))
			if end > i && !bytes.HasPrefix(bytes.TrimLeft(text[end:], " \t\r\n"), []byte(":")) { // a name needs its own quotes
				quoted = append(append(quoted, text[copied:i]...), '"')
				quoted = append(append(quoted, text[i:end]...), '"')
				copied, i = end, end-1
			}
		}
	}
	if copied == 0 {
		return text
	}
	return append(quoted, text[copied:]...)
}

// parsePythonJSON is parseJSON that reads each of nonFiniteWords as a json.Number.
func parsePythonJSON(text []byte) (any, error) {
	if _, ok := StrictJSON(text); !ok {
		return parseJSON(text) // for its error
	}
	r := jsonReader{string(text)}
	return r.value(0)
}

// ParseTree parses a text that StrictJSON accepts. It returns the values of encoding/json with
// json.Number, and a Double for a number that is not finite.
func ParseTree(text []byte) (tree any, _ error) {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if decoder.Decode(&tree) == nil {
		return tree, nil
	}
	tree, err := parsePythonJSON(text)
	return exportTree(tree), err
}
