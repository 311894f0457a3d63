package tidy

import (
	"go/ast"
	"slices"
	"strings"
)

// codedFindings refuses a literal of health.Finding without a Code, and a code outside the table.
func codedFindings(s Source) (found []Finding) {
	if s.Test {
		return nil
	}
	mayDefine := strings.HasPrefix(s.Path, "internal/health/codes") || s.Package == "internal/testkit/copier"
	ast.Inspect(s.ast, func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.CallExpr:
			if s.namesHealth(n.Fun, "Define") && !mayDefine {
				found = append(found, Finding{s.at(n), "define the code in internal/health/codes.go, so that the manual lists it"})
			}
		case *ast.CompositeLit:
			list, isList := n.Type.(*ast.ArrayType)
			if s.namesHealth(n.Type, "Finding") && lacksCode(n) ||
				isList && s.namesHealth(list.Elt, "Finding") && slices.ContainsFunc(n.Elts, lacksCode) {
				found = append(found, Finding{s.at(n), "a health.Finding needs a Code from internal/health/codes.go"})
			}
		}
		return true
	})
	return found
}

// namesHealth tells whether an expression is that name of package health.
func (s Source) namesHealth(e ast.Expr, name string) bool {
	if selector, ok := e.(*ast.SelectorExpr); ok {
		return isIdent(selector.X, "health") && selector.Sel.Name == name
	}
	return s.Package == "internal/health" && isIdent(e, name)
}

func lacksCode(e ast.Expr) bool {
	literal, ok := e.(*ast.CompositeLit)
	return ok && !slices.ContainsFunc(literal.Elts, func(field ast.Expr) bool {
		pair, ok := field.(*ast.KeyValueExpr)
		return ok && isIdent(pair.Key, "Code")
	})
}

func isIdent(e ast.Expr, name string) bool {
	ident, ok := e.(*ast.Ident)
	return ok && ident.Name == name
}
