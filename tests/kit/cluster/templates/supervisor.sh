#!/usr/bin/env bash
# Supervises the processes of one cluster: supervisor.sh DIRECTORY
#
# Each line on standard input names a script DIRECTORY/NAME.sh to run; the answer is its process id. When standard input
# closes, for whatever reason, all processes are killed and the directory is removed. If this process itself is killed,
# the kernel kills the others (pdeathsig). The lock is held for as long as anything in the directory is in use.
set -u
base=$1
cd "$base" || exit 1
exec 9>>lock
flock -s 9
# Standard error stays open but unused, so whoever reads it to its end has waited for the end of the cluster.
exec 8>&2 2>/dev/null

finish() {
  local pids
  pids=$(jobs -pr)
  [[ -z $pids ]] || kill -KILL $pids
  wait
  cd /
  rm -rf "$base"
}
trap finish EXIT
trap 'exit 1' HUP INT TERM

while read -r name; do
  # Of the files open here, the script inherits only the lock.
  setpriv --pdeathsig KILL bash "$base/$name.sh" </dev/null >>"$base/$name.out" 2>&1 8>&- &
  echo "$!"
done
