#!/usr/bin/env bash
# fuzz.sh [-own] [TIME [PACKAGE…]] runs every fuzz target of the packages (default: all
# packages of the module) for TIME (default: 1m), one after the other. It stops at
# the first failing input. When the time ends while an input is running, Go's
# fuzzing sometimes fails with only "context deadline exceeded". This is not a
# finding: a finding always names its input.
#
# With -own, only the coverage of a target's own package guides the search. Otherwise
# all dependencies are compiled again, which takes longer than a short search.
set -euo pipefail
cd "$(dirname "$0")/.."
instrument=-fuzz=.
if [ "${1:-}" = -own ]; then
    instrument=-gcflags=-d=libfuzzer
    shift
fi
time=${1:-1m}
packages=("${@:2}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
corpus=$(go env GOCACHE)/fuzz
go list -f '{{.ImportPath}} {{.Dir}}' "${packages[@]:-./...}" | while read -r package dir; do
    cd "$dir"
    grep -qs '^func Fuzz' ./*_test.go || continue
    # One program for all targets: linking takes longer than a short run.
    go test -c -vet=off -ldflags=-w $instrument -o "$work/test"
    for target in $("$work/test" -test.list '^Fuzz'); do
        echo "fuzz $package $target for $time"
        if ! "$work/test" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$time" \
            -test.fuzzcachedir "$corpus/$package" </dev/null >"$work/output" 2>&1; then
            if ! grep -q '^ *context deadline exceeded$' "$work/output" || grep -q 'Failing input' "$work/output"; then
                cat "$work/output"
                exit 1
            fi
        fi
        grep '^fuzz: ' "$work/output" | tail -n 1
    done
done
