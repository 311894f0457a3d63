#!/usr/bin/env bash
# steps.sh TASK… runs tasks of the Makefile one after the other, also after a failure.
# It ends with the time of each. Often only the end of the output is kept, so the
# messages of failed tests come again there, without the logs of their brokers.
set -uo pipefail
cd "$(dirname "$0")/.."
output=$(mktemp)
trap 'rm -f "$output"' EXIT
summary= failed=0
for task in "$@"; do
    echo "== $task"
    began=$SECONDS result=ok
    make --no-print-directory "$task" 2>&1 | tee -a "$output" || result=FAILED failed=$((failed + 1))
    summary+=$(printf '%-14s %5d s  %s' "$task" $((SECONDS - began)) $result)$'\n'
done
awk '/(---|===) FAIL|^FAIL seed/ {left = 30} /: log of |on its standard error|^tests: |^FAIL(\t|$)/ {left = 0} left-- > 0' "$output" | head -n 100
printf '\n%s%-14s %5d s\n' "$summary" total $SECONDS
echo "steps: $(($# - failed)) passed, $failed failed"
[ $failed = 0 ]
