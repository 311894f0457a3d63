#!/usr/bin/env bash
# long.sh run STEP…   runs the tasks of the Makefile that this commit has not passed, and records each result.
# long.sh show STEP…  prints the latest result of each, and fails unless this commit has passed them all.
#
# With SINCE=COMMIT, a pass on any commit from that one to this one counts too. With AGAIN=1, run skips nothing.
# The steps in WAITING and those in PATIENT each run in a lane of their own, beside the other steps.
# Several runs with different steps may share the record.
set -uo pipefail
cd "$(dirname "$0")/.."
folder=.test-long
mkdir -p $folder && touch $folder/record

# state prints the commit, with a mark if the tree differs from it.
state() { echo "$(git rev-parse --short=12 HEAD)$([ -z "$(git status --porcelain)" ] || echo +changes)"; }

# latest STEP prints the step's last line of the record: step, commit, result, seconds, when it ended, and seconds of CPU.
latest() { awk -v step="$1" '$1 == step {line = $0} END {print line}' $folder/record; }

passed() {
    local commit result
    read -r _ commit result _ <<<"$(latest "$1")"
    [[ $result = ok && $commit != *+changes ]] || return 1
    [ "$commit" = "$(state)" ] && return
    [ -n "${SINCE:-}" ] && git merge-base --is-ancestor "$SINCE" "$commit" && git merge-base --is-ancestor "$commit" HEAD
}

# run STEP NICENESS prints the output only after a failure, because the lanes would mix their lines.
run() {
    local commit times seconds cpu result=ok TIMEFORMAT='%0R %0U+%0S'
    commit=$(state)
    echo "== $1"
    times=$({ time nice -n "$2" make --no-print-directory "$1" >"$folder/$1.log" 2>&1; } 2>&1) || result=FAILED
    read -r seconds cpu <<<"$times"
    [ "$commit" = "$(state)" ] || commit=${commit%+changes}+changes
    echo "$1 $commit $result $seconds $(date -u +%Y-%m-%dT%H:%MZ) $((cpu))" >>$folder/record
    [ $result = ok ] || tail -n 60 "$folder/$1.log"
    echo "== $1: $result after $seconds s; its output is in $folder/$1.log"
}

# lane NICENESS STEP… starts steps one after the other, in a process group that an interrupt can end.
lane() {
    local step
    set -m
    (for step in "${@:2}"; do run "$step" "$1"; done) </dev/null &
    set +m
    lanes+=" -$!"
}

show() {
    local step commit result seconds ended cpu total=0 total_cpu=0
    for step in "$@"; do
        read -r _ commit result seconds ended cpu <<<"$(latest "$step")"
        printf '%-24s %-20s %-7s %6d s %6d s of CPU  %s\n' "$step" "${commit:--}" "${result:-not run}" "${seconds:-0}" "${cpu:-0}" "$ended"
        total=$((total + ${seconds:-0})) total_cpu=$((total_cpu + ${cpu:-0}))
    done
    printf '%-53s %6d s %6d s of CPU\n' sum $total $total_cpu
}

action=$1 open=0 lanes= waiting= patient= others=
shift
for step in "$@"; do
    if [ "$action" = show ] || { [ -z "${AGAIN:-}" ] && passed "$step"; }; then
        continue
    elif [[ " ${WAITING:-} " = *" $step "* ]]; then
        waiting+=" $step"
    elif [[ " ${PATIENT:-} " = *" $step "* ]]; then
        patient+=" $step"
    else
        others+=" $step"
    fi
done
trap 'kill -- $lanes 2>/dev/null; exit 130' INT TERM HUP # an interrupted step has no result
lane 0 $others
lane 0 $waiting
lane 10 $patient
wait

# A step that has just passed counts here even beside uncommitted changes.
for step in "$@"; do
    if [[ " $others $waiting $patient " = *" $step "* ]]; then
        read -r _ _ result _ <<<"$(latest "$step")"
        [ "$result" = ok ]
    else
        passed "$step"
    fi || open=$((open + 1))
done
show "$@"
[ "$action" = show ] || echo "this run took $((SECONDS / 60)) min $((SECONDS % 60)) s"
echo "steps: $(($# - open)) passed, $open failed or have not run on this commit"
[ $open = 0 ]
