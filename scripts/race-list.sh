#!/bin/sh
# `make race` starts each test binary through this script, in the folder of its package.
# A package that has testdata/race.list runs only the tests in that file.
# With `-rest N` before the binary it runs the other tests instead: a random one in N of them.
set -eu
list=testdata/race.list
if [ "$1" = -rest ]; then
    n=$2
    shift 2
    all=$("$1" -test.list '^(Test|Fuzz|Example)')
    tests=$(echo "$all" | grep -vxFf $list | awk -v n="$n" 'BEGIN {srand()} rand() * n < 1')
elif [ -f $list ]; then
    tests=$(grep -v -e '^#' -e '^$' $list)
else
    exec "$@"
fi
exec "$@" -test.run "^($(echo "$tests" | paste -s -d '|' -))\$"
