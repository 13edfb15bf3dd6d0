# What `.ci/run` and `.ci/step` both use.
# shellcheck shell=bash disable=SC2034

RESULTS=.ci/results

# Whether steps run all of their variants, and not only those that the seed picks.
is_whole_matrix() { [ "${MATRIX:-}" = whole ]; }

# contains LIST WORD
contains() { [[ " ${1//$'\n'/ } " == *" $2 "* ]]; }

# descendants PID [EXCEPT]: prints the processes below PID, without EXCEPT and those below it.
descendants() {
  local child
  for child in $(pgrep -P "$1"); do
    [ "$child" != "${2:-}" ] || continue
    printf '%s ' "$child"
    descendants "$child" "${2:-}"
  done
}
