package tidy

import (
	"go/ast"
	"slices"
	"strings"
)

// fetchRequests are the names that code needs to make a Fetch request.
var fetchRequests = []string{"FetchRequest", "NewFetchRequest", "NewPtrFetchRequest"}

// fetchers are the packages that may use them: on the client side the reader and the load generator, and then parts of the broker.
var fetchers = []string{
	"internal/fetch", "internal/cli/bench",
	"internal/protocol", "internal/api", "internal/raft", "internal/replication", "internal/service", "internal/mirror",
}

// ownFetches finds a new reader of logs. The simulator has its own, so that it can check the product's.
func ownFetches(s Source) (found []Finding) {
	if s.Test || !strings.HasPrefix(s.Path, "internal/") || topFolder(s.Package) == "internal/sim" || slices.Contains(fetchers, s.Package) {
		return nil
	}
	ast.Inspect(s.ast, func(n ast.Node) bool {
		if name, ok := n.(*ast.SelectorExpr); ok && slices.Contains(fetchRequests, name.Sel.Name) {
			found = append(found, Finding{s.at(n), "this package sends its own Fetch request: use internal/fetch, or Read of service.Host"})
		}
		return true
	})
	return found
}
