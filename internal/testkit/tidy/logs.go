package tidy

import (
	"fmt"
	"go/ast"
	"strings"
)

// logCalls is how often each package may call replica.Partition.Log. Lower a number when you can.
var logCalls = map[string]int{
	"internal/api": 6, "internal/backup": 9, "internal/coordinator": 4,
	"internal/monitoring": 4, "internal/replication": 11, "internal/share": 2, "internal/tier": 10, "internal/txn": 5,
}

// logUsers refuses further calls of Partition.Log outside replica and the simulator. It has no
// types, so it counts every method Log without arguments.
func logUsers(sources []Source) []Finding {
	calls := map[string]int{}
	for _, s := range sources {
		if s.Test || s.Package == "internal/replica" || strings.HasPrefix(s.Package, "internal/sim") {
			continue
		}
		ast.Inspect(s.ast, func(n ast.Node) bool {
			if call, ok := n.(*ast.CallExpr); ok && len(call.Args) == 0 {
				if method, ok := call.Fun.(*ast.SelectorExpr); ok && method.Sel.Name == "Log" {
					calls[s.Package]++
				}
			}
			return true
		})
	}
	var found []Finding
	for _, pkg := range Packages(sources) {
		if calls[pkg] > logCalls[pkg] {
			found = append(found, Finding{pkg, fmt.Sprintf("%d calls of Partition.Log, at most %d: use Read and Write of service.Host", calls[pkg], logCalls[pkg])})
		}
	}
	return found
}
