package cli

import (
	"fmt"

	"ottla/internal/textfile"
)

// parseFile parses a file that the user has named. Errors have its name.
func parseFile[T any](s Streams, name string, parse func([]byte) (T, error)) (result T, _ error) {
	content, err := s.ReadFile(name)
	if err != nil {
		return result, err
	}
	if result, err = parse(content); err != nil {
		err = fmt.Errorf("%s: %w", name, err)
	}
	return result, err
}

// parseStdin is parseFile for standard input of at most limit bytes.
func parseStdin[T any](s Streams, limit int, parse func([]byte) (T, error)) (T, error) {
	s.ReadFile = func(string) ([]byte, error) { return textfile.ReadAll(s.In, limit) }
	return parseFile(s, "standard input", parse)
}
