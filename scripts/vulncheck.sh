#!/usr/bin/env bash
# vulncheck.sh [VERSION] fails if the program can call a function with a known
# vulnerability, in a library or in the Go of .go-version, which builds the releases.
# The database is the Go module golang.org/x/vulndb, so the module proxy is enough. Its
# version is pinned, so that a commit always gets the same result. Before a release,
# give the version "latest" and move the pin.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
database=golang.org/x/vulndb@${1:-v0.0.0-20261105234957-e22db6528018}
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

cd "$work"
go mod download "$database"
reports=$(go list -m -f '{{.Dir}}' "$database")/data/osv
GOBIN=$work go install golang.org/x/vuln/cmd/govulncheck@v1.11.0

# It reads the source, so that nothing is compiled with a second Go.
GOTOOLCHAIN=go$(cat "$root/.go-version") CGO_ENABLED=0 \
    ./govulncheck -C "$root" -show version -db "file://$reports" ./cmd/ottla
