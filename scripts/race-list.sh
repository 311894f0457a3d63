#!/bin/sh
# `make race` starts each test binary through this script, in the folder of its package.
# A package that has testdata/race.list runs only the tests in that file.
set -eu
list=testdata/race.list
[ -f $list ] || exec "$@"
exec "$@" -test.run "^($(grep -v -e '^#' -e '^$' $list | paste -s -d '|' -))\$"
