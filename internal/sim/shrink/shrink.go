// Package shrink makes the input of a failed run smaller.
//
// Start reading at List.
package shrink

import "slices"

// List removes ever shorter parts of a list, the last ones first. It keeps a
// removal if accept is true for the rest.
func List[T any](list []T, accept func([]T) bool) {
	for size := len(list); size > 0; size /= 2 {
		for end := len(list); end > 0; end -= size {
			if rest := slices.Concat(list[:max(end-size, 0)], list[end:]); accept(rest) {
				list = rest
			}
		}
	}
}
