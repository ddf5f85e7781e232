#!/usr/bin/env bash
# Version, public address and image registry of the project. Cargo.toml says them; charts, README and manuals repeat them.
#
#   hack/project.sh version|repository|registry    prints one of them
#   hack/project.sh releases                       prints the commits of the releases from which people upgrade, oldest first
#   hack/project.sh                                checks that the charts say the same
#   hack/project.sh --write                        carries them to every file that says what the charts said until now
set -euo pipefail
cd "$(dirname "$0")/.."

# from_cargo TABLE KEY: a string of Cargo.toml.
from_cargo() { sed -n "/^\[$1\]/,/^\[/s/^$2 = \"\(.*\)\"/\1/p" Cargo.toml; }
version=$(from_cargo workspace.package version)
repository=$(from_cargo workspace.package repository)
registry=$(from_cargo workspace.metadata.lifeboat registry)

releases=(49af19c 20bbcf83)

# What the charts say; the other files follow them.
charted_version=$(sed -n 's/^version: //p' charts/lifeboat/Chart.yaml)
charted_repository=$(sed -n 's/^home: //p' charts/lifeboat/Chart.yaml)
charted_registry=$(sed -n 's/^  registry: //p' charts/lifeboat/values.yaml)

# replace REGEX NEW FILE…: in those of the files that have it.
replace() {
  local regex=$1 new=$2 files
  shift 2
  mapfile -t files < <(grep -lIE -- "$regex" "$@" || true)
  [ ${#files[@]} = 0 ] || sed -i -E $'s\x01'"$regex"$'\x01'"$new"$'\x01g' "${files[@]}"
}

# literally TEXT: as a regex.
literally() { sed 's/[][\.*^$(){}?+|/]/\\&/g' <<< "$1"; }

write() {
  # Not what was true of a version, nor what others publish.
  local texts
  mapfile -t texts < <(git ls-files -- . ':!Cargo.toml' ':!Cargo.lock' ':!CHANGELOG.md' ':!docs/adr' ':!e2e/testbed/tools')
  [ "$charted_repository" = "$repository" ] || replace "$(literally "$charted_repository")" "$repository" "${texts[@]}"
  [ "$charted_registry" = "$registry" ] || replace "$(literally "$charted_registry")" "$registry" "${texts[@]}"
  if [ "$charted_version" != "$version" ]; then
    mapfile -t texts < <(git ls-files -- README.md SECURITY.md Dockerfile charts examples)
    replace "(^|[^0-9.])$(literally "$charted_version")(\.?[^0-9.]|\.?\$)" "\1$version\2" "${texts[@]}"
  fi
}

case ${1:-} in
  version | repository | registry) echo "${!1}" ;;
  releases) printf '%s\n' "${releases[@]}" ;;
  --write) write ;;
  "")
    if [ "$charted_version $charted_repository $charted_registry" != "$version $repository $registry" ]; then
      echo "version, address or registry of Cargo.toml are not those of the charts: run 'make gen' and commit" >&2
      exit 1
    fi
    ;;
  *) sed -n 's/^#   //p' "$0" >&2; exit 2 ;;
esac
