#!/usr/bin/env bash
# Runs a command in namespaces that have no link to the outside. $HOME is a folder for their state.
set -euo pipefail

# A kubelet arranges the control groups from their root. It gets a root below those of the caller.
enter() {
  groups=()
  trap 'for group in "${groups[@]}"; do find "$group" -depth -type d -delete; done' EXIT
  while IFS=: read -r _ controller path; do
    [ -n "$controller" ] || continue
    parent=/sys/fs/cgroup/${controller#name=}$path
    mkdir "$parent/ottla-test-$$"
    groups+=("$parent/ottla-test-$$")
    [ "$controller" != cpuset ] || cp "$parent"/cpuset.{cpus,mems} "$parent/ottla-test-$$"
    # The group has many programs, and other tests run beside it.
    [ ! -e "$parent/cpu.shares" ] || echo 4096 >"$parent/ottla-test-$$/cpu.shares"
  done </proc/self/cgroup
  (
    for group in "${groups[@]}"; do echo $BASHPID >"$group/cgroup.procs"; done
    exec unshare --net --pid --ipc ${groups:+--cgroup} --mount-proc --kill-child "$0" "$@"
  )
}

mount_groups() {
  umount --recursive /sys/fs/cgroup # Java would take these mounts even if they were covered
  mount -t tmpfs none /sys/fs/cgroup
  while IFS=: read -r _ controller _; do
    [ -n "$controller" ] || continue
    mkdir "/sys/fs/cgroup/${controller#name=}"
    mount -t cgroup -o "${controller/name=/none,name=}" none "/sys/fs/cgroup/${controller#name=}"
  done </proc/self/cgroup
}

if [ $$ != 1 ]; then
  enter "$@"
  exit
fi
ip link set lo up
for dir in /run /dev/shm /var/log; do mount -t tmpfs none $dir; done
mkdir "$HOME/lib"
mount --bind "$HOME/lib" /var/lib
[ ! -d /sys/fs/cgroup/memory ] || mount_groups
# This shell stays process 1, and so collects the orphans.
"$@"
exit
