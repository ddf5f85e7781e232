#!/usr/bin/env bash
# Installs from the files of `make release`, as people do who have nothing else: publishes them to a registry on this machine, installs
# Lifeboat on a real API server by Helm and by install.yaml, and backs a cluster up with the programs of the images. Called by
# `make release-test`.
#
# LIFEBOAT_BIN_DIR    where the program `testbed` is; default: target/debug
set -euo pipefail
cd "$(dirname "$0")/.."
tools=${LIFEBOAT_TESTBED:-$PWD/target/testbed}/bin
version=$(hack/project.sh version)
dist=$PWD/target/dist
work=$(mktemp -d)
registry_server=
trap 'end_api_server; [ -z "$registry_server" ] || kill "$registry_server"; rm -rf "$work"' EXIT

die() { echo "release-test: $*" >&2; exit 1; }
. hack/api-server.sh

(cd "$dist" && sha256sum --check --quiet SHA256SUMS) || die "checksums are wrong"
architecture=$(go env GOHOSTARCH)
for program in lifeboat kubectl-lifeboat; do
  tar --extract --file "$dist/${program}_${version}_linux_$architecture.tar.gz" --directory "$work"
  said=$("$work/$program" --version)
  [[ "$said " == "$program $version "* ]] || die "$program says: $said"
done

"$tools/crane" registry serve --address 127.0.0.1:0 > "$work/registry" 2>&1 &
registry_server=$!
until port=$(sed -n 's/.*serving on port \([0-9]*\).*/\1/p' "$work/registry") && [ -n "$port" ]; do
  kill -0 "$registry_server" 2> /dev/null || die "no registry: $(cat "$work/registry")"
  sleep 0.1
done
registry=127.0.0.1:$port/lifeboat
LIFEBOAT_REGISTRY=$registry hack/release.sh publish
mkdir "$work/programs"
for name in lifeboat-operator lifeboat-agent; do
  for file in "$dist/$name-image_${version}_linux_"*.tar.gz; do
    kind=$(basename "${file##*_}" .tar.gz)
    [ "$("$tools/crane" config --platform "linux/$kind" "$registry/$name:$version" | jq -r .architecture)" = "$kind" ] || die "$name has no image for $kind"
  done
  "$tools/crane" export --platform "linux/$architecture" "$registry/$name:$version" - | tar --extract --directory "$work/programs" --strip-components 3 usr/local/bin
done

start_api_server
install=("$tools/helm" install --plain-http --version "$version" --namespace)
"${install[@]}" lifeboat lifeboat "oci://$registry/charts/lifeboat" --create-namespace --set image.registry="$registry" > "$work/said" 2>&1 || die "$(cat "$work/said")"
"$tools/kubectl" wait --for=condition=Established crd --all --timeout=30s > /dev/null
"${install[@]}" lifeboat backups "oci://$registry/charts/lifeboat-backups" --values charts/lifeboat-backups/ci/s3.yaml > "$work/said" 2>&1 || die "$(cat "$work/said")"
"$tools/helm" uninstall lifeboat backups --namespace lifeboat > "$work/said" 2>&1 || die "$(cat "$work/said")"
# CRDs and their objects stay, and are taken over.
apply --server-side --force-conflicts --filename "$dist/install.yaml"
end_api_server
bed=

LIFEBOAT_BIN_DIR=$work/programs hack/scenario.sh scheduled_backup:: > "$work/said" 2>&1 || die "no backup: $(cat "$work/said")"
echo "release: images, charts and install.yaml install, and what is in the images backs up"
