package tidy

import (
	"fmt"
	"go/ast"
	"regexp"
	"strconv"
	"strings"
)

// Module is the path of the checked module.
const Module = "ottla"

// packagesPage has the table of packages.
const packagesPage = "docs/development/packages.md"

// clientSide is the level of the packages that are plain Kafka clients. They may
// import only the packages in forClients and each other, so that they can run
// without a node. A package must not import the package whose folder it is in, except
// that procedures build on internal/client.
const clientSide = -1

// testSide is the level of packages that only tests use. They may import all
// packages.
const testSide = 100

var forClients = []string{
	"internal/protocol", "internal/config", "internal/record", "internal/pattern", "internal/acl", "internal/health", "internal/facts", "internal/metadata",
	"internal/security", "internal/textfile", "internal/metrics", "internal/placement", "internal/xsync", "internal/delay/header", "internal/dial",
	"internal/mirror/link", "internal/mirror/advice", "internal/topicrule", "internal/budgets", "internal/former", "internal/timetext",
	"internal/objstore", "internal/vfs", "internal/diagnosis", "internal/words", "internal/release",
}

// row matches a line of the table of packages in packagesPage:
// | 3 | `internal/storage` | … |
var row = regexp.MustCompile("(?m)^\\| *(\\d+|client|test) *\\| *`([^`]+)` *\\|")

// ParseLevels reads the table of packages: folder → level.
func ParseLevels(page string) map[string]int {
	levels := map[string]int{}
	for _, match := range row.FindAllStringSubmatch(page, -1) {
		switch match[1] {
		case "client":
			levels[match[2]] = clientSide
		case "test":
			levels[match[2]] = testSide
		default:
			levels[match[2]], _ = strconv.Atoi(match[1])
		}
	}
	return levels
}

// Levels compares the imports of the sources with the table. A package may import
// only packages of lower levels; packages of the same level must not import each
// other.
func Levels(sources []Source, levels map[string]int) []Finding {
	var found []Finding
	for _, pkg := range Packages(sources) {
		if _, ok := levels[pkg]; !ok {
			found = append(found, Finding{pkg, "no row in the table of packages in " + packagesPage + ": add one with its level"})
		}
	}
	for pkg := range levels {
		if !hasCode(sources, pkg) {
			found = append(found, Finding{pkg, "a row in " + packagesPage + " but no code: add a package together with its code"})
		}
	}
	for _, s := range sources {
		if !s.Test {
			found = append(found, forbiddenImports(s, levels)...)
		}
	}
	return found
}

func hasCode(sources []Source, pkg string) bool {
	for _, s := range sources {
		if s.Package == pkg && !s.Test {
			return true
		}
	}
	return false
}

// forbiddenImports lists the imports of a file that the table does not allow.
func forbiddenImports(s Source, levels map[string]int) []Finding {
	var found []Finding
	from := levels[s.Package]
	for _, spec := range s.ast.Imports {
		pkg, own := ownPackage(spec)
		if !own {
			continue
		}
		bothClients := from == clientSide && levels[pkg] == clientSide && (pkg == "internal/client" || !strings.HasPrefix(s.Package, pkg+"/"))
		if !bothClients && !mayImport(from, pkg, levels[pkg]) {
			found = append(found, Finding{
				s.at(spec),
				fmt.Sprintf("%s (level %d) imports %s (level %d): only lower levels; pass it as a func or a small interface in broker, which connects the packages", s.Package, from, pkg, levels[pkg]),
			})
		}
	}
	return found
}

// ownPackage returns the folder of an imported package, if it is one of Module.
func ownPackage(spec *ast.ImportSpec) (string, bool) {
	target := strings.Trim(spec.Path.Value, `"`)
	if target == Module {
		return ".", true
	}
	return strings.CutPrefix(target, Module+"/")
}

// mayImport reports whether a package of level from may import the package to.
func mayImport(from int, to string, level int) bool {
	switch {
	case from == testSide:
		return true
	case from == clientSide:
		for _, pkg := range forClients {
			if pkg == to {
				return true
			}
		}
		return false
	case level == clientSide:
		return from >= 10
	default:
		return level < from
	}
}
