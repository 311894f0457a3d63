#!/usr/bin/env bash
# long.sh run STEP…   runs the tasks of the Makefile that this commit has not passed, and records each result.
# long.sh show STEP…  prints the latest result of each, and fails unless this commit has passed them all.
#
# With SINCE=COMMIT, a pass on any commit from that one to this one counts too. With AGAIN=1, run skips nothing.
# Several runs with different steps may share the record.
set -uo pipefail
cd "$(dirname "$0")/.."
folder=.test-long
mkdir -p $folder && touch $folder/record
trap 'exit 130' INT TERM # an interrupted step has no result

# state prints the commit, with a mark if the tree differs from it.
state() { echo "$(git rev-parse --short=12 HEAD)$([ -z "$(git status --porcelain)" ] || echo +changes)"; }

# latest STEP prints the step's last line of the record: step, commit, result, seconds, and when it ended.
latest() { awk -v step="$1" '$1 == step {line = $0} END {print line}' $folder/record; }

passed() {
    local commit result
    read -r _ commit result _ <<<"$(latest "$1")"
    [[ $result = ok && $commit != *+changes ]] || return 1
    [ "$commit" = "$(state)" ] && return
    [ -n "${SINCE:-}" ] && git merge-base --is-ancestor "$SINCE" "$commit" && git merge-base --is-ancestor "$commit" HEAD
}

run() {
    local commit began=$SECONDS result=ok
    commit=$(state)
    echo "== $1"
    make --no-print-directory "$1" 2>&1 | tee "$folder/$1.log" || result=FAILED
    [ "$commit" = "$(state)" ] || commit=${commit%+changes}+changes
    echo "$1 $commit $result $((SECONDS - began)) $(date -u +%Y-%m-%dT%H:%MZ)" >>$folder/record
    [ $result = ok ]
}

show() {
    local step commit result seconds ended total=0
    for step in "$@"; do
        read -r _ commit result seconds ended <<<"$(latest "$step")"
        printf '%-24s %-20s %-7s %6d s  %s\n' "$step" "${commit:--}" "${result:-not run}" "${seconds:-0}" "$ended"
        total=$((total + ${seconds:-0}))
    done
    printf '%-53s %6d s\n' total $total
}

action=$1 open=0
shift
for step in "$@"; do
    if [ "$action" = show ]; then
        passed "$step" || open=$((open + 1))
    elif [ -n "${AGAIN:-}" ] || ! passed "$step"; then
        run "$step" || open=$((open + 1))
    fi
done
show "$@"
echo "steps: $(($# - open)) passed, $open failed or have not run on this commit"
[ $open = 0 ]
