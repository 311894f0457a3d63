package tidy

import (
	"go/ast"
	"slices"
)

// leaderAppends are the names that code needs to append to a partition as its leader.
var leaderAppends = []string{"AppendInEpoch", "AppendMirrored", "AppendRestored"}

// appenders are the files that may use them. The last three write markers and the records of coordinators,
// and the others call service.WriteCheck first.
var appenders = []string{
	"internal/api/00_produce.go", "internal/service/writer.go", "internal/mirror/route.go", "internal/backup/fill.go",
	"internal/mirror/markers.go", "internal/txn/write_markers.go", "internal/coordinator/log.go",
}

// uncheckedWrites finds a new way into a log.
func uncheckedWrites(s Source) (found []Finding) {
	if s.Test || s.Package == "internal/replica" || slices.Contains(appenders, s.Path) {
		return nil
	}
	ast.Inspect(s.ast, func(n ast.Node) bool {
		if name, ok := n.(*ast.SelectorExpr); ok && appendsAsLeader(name) {
			found = append(found, Finding{s.at(n), "this append passes no service.WriteCheck: use Write or Append of service.Host"})
		}
		return true
	})
	return found
}

func appendsAsLeader(name *ast.SelectorExpr) bool {
	pkg, _ := name.X.(*ast.Ident)
	return slices.Contains(leaderAppends, name.Sel.Name) || pkg != nil && pkg.Name == "replica" && name.Sel.Name == "AppendOptions"
}
