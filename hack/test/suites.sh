# shellcheck shell=bash disable=SC2034 # the arrays are read by the scripts that source this
# Reads e2e/suites.txt into arrays, keyed by the name of the suite.
suites=()
declare -A levels minutes needs commands

read_suites() {
  local name level limit needed command
  # shellcheck disable=SC2162 # a backslash continues a row
  while read name level limit needed command; do
    [[ -n $name && $name != \#* ]] || continue
    if [[ ! $level =~ ^(quick|all)$ || ! $limit =~ ^[0-9]+$ || -z $command || -n ${levels[$name]:-} ]]; then
      echo "e2e/suites.txt: $name needs a name of its own, the level quick or all, a timeout in minutes, its needs and a command" >&2
      exit 2
    fi
    suites+=("$name")
    levels[$name]=$level minutes[$name]=$limit needs[$name]=${needed//,/ } commands[$name]=$command
  done < e2e/suites.txt
}
read_suites

# suites_of LEVEL
suites_of() {
  local name
  for name in "${suites[@]}"; do [ "${levels[$name]}" != "$1" ] || echo "$name"; done
}
