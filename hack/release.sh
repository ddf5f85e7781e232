#!/usr/bin/env bash
# The files of a release, in target/dist. `make release` makes those that one machine can; .github/workflows/release.yml runs the same
# commands, and then publishes all.
#
#   hack/release.sh programs     images and archives of what `make dist` built
#   hack/release.sh images       the images alone, with etcd's tools for their kind of machine, in target/images*
#   hack/release.sh plugin       the archive of the kubectl plugin alone, on Linux, macOS and Windows
#   hack/release.sh charts       the charts
#   hack/release.sh manifests    what is the same for all machines: charts, install.yaml, the plugin's manifest, list of parts, checksums
#   hack/release.sh install      prints install.yaml
#   hack/release.sh publish      pushes images and charts to the registry, with signatures where the workflow can sign
#
# LIFEBOAT_TARGET     kind of machine that they are for, in Rust's words; default: this one's
# LIFEBOAT_BIN_DIR    programs to pack; default: what `make dist` builds
# LIFEBOAT_TESTBED    where hack/build-tools.sh puts helm, etcd and etcdutl; default: target/testbed
# LIFEBOAT_REGISTRY   where `publish` pushes to; default: the project's
set -euo pipefail
cd "$(dirname "$0")/.."
version=$(hack/project.sh version)
repository=$(hack/project.sh repository)
registry=${LIFEBOAT_REGISTRY:-$(hack/project.sh registry)}
testbed=${LIFEBOAT_TESTBED:-$PWD/target/testbed}
dist=target/dist
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

die() { echo "release: $*" >&2; exit 1; }

target=${LIFEBOAT_TARGET:-$(rustc --version --verbose | sed -n 's/^host: //p')}
bin_dir=${LIFEBOAT_BIN_DIR:-target/$target/release}
# In the words of images and krew.
case $target in *-linux-*) os=linux ;; *-darwin) os=darwin ;; *-windows-*) os=windows ;; *) die "no release for $target" ;; esac
case $target in x86_64-*) architecture=amd64 ;; aarch64-*) architecture=arm64 ;; *) die "no release for $target" ;; esac

# archive PROGRAM: it and the licence, at the top of PROGRAM_VERSION_OS_ARCHITECTURE.tar.gz; .zip for Windows.
archive() {
  local program=$1 name=$1_${version}_${os}_$architecture
  [ "$os" != windows ] || program=$program.exe
  [ -f "$bin_dir/$program" ] || die "$bin_dir/$program does not exist: run \`make dist\`, or set LIFEBOAT_BIN_DIR"
  mkdir -p "$work/$name"
  cp "$bin_dir/$program" LICENSE "$work/$name"
  case "$os" in
    # The same programs give the same bytes.
    linux)
      tar --create --directory "$work/$name" --format=ustar --sort=name --mtime=@0 --owner=0 --group=0 --numeric-owner --mode=u=rwX,go=rX \
        LICENSE "$program" | gzip --no-name --best > "$dist/$name.tar.gz"
      ;;
    darwin) tar -czf "$dist/$name.tar.gz" -C "$work/$name" LICENSE "$program" ;;
    # Its own tar knows zip; that of Git's shell does not.
    windows) (cd "$work/$name" && /c/Windows/System32/tar.exe -a -c -f archive.zip LICENSE "$program") && mv "$work/$name/archive.zip" "$dist/$name.zip" ;;
  esac
}

images() {
  # Beside each other: links of the same names lead to the tools for each kind of machine.
  local tools=$testbed
  [ "$architecture" = "$(go env GOHOSTARCH)" ] || tools=$testbed-$architecture
  LIFEBOAT_TESTBED=$tools GOARCH=$architecture hack/build-tools.sh etcd-3.5 etcd-3.6 etcd-3.7
  LIFEBOAT_TARGET=$target LIFEBOAT_BIN_DIR=$bin_dir LIFEBOAT_TESTBED=$tools LIFEBOAT_REGISTRY=$registry hack/images.sh
}

programs() {
  archive lifeboat
  archive kubectl-lifeboat
  images > "$work/images"
  local file
  while read -r _ file _; do
    gzip --no-name --fast < "$file" > "$dist/$(basename "$file" "-$version.tar")-image_${version}_linux_$architecture.tar.gz"
  done < "$work/images"
}

# Everything that the chart makes with its defaults, and its namespace, for `kubectl apply -f`.
install_manifest() {
  cat << END
# Lifeboat $version: kubectl apply -f install.yaml
#
# Made from the chart \`lifeboat\` with its defaults, for the namespace \`lifeboat\`. Restores by objects, alerts and all other choices are
# values of the chart. Then say where backups go and when: $repository/tree/v$version/examples
apiVersion: v1
kind: Namespace
metadata:
  name: lifeboat
  labels:
    # Agents see files and the network of their masters.
    pod-security.kubernetes.io/enforce: privileged
END
  "$testbed/bin/helm" template lifeboat charts/lifeboat --namespace lifeboat --set image.registry="$registry" \
    --set-json 'commonLabels={"app.kubernetes.io/managed-by": "kubectl"}'
}

# The plugin's manifest for krew, which names a checksum for each kind of machine.
krew_manifest() {
  local word name file
  sed "s|@ADDRESS@|$repository|g; s|@VERSION@|$version|g" plugin/krew.yaml > "$work/krew.yaml"
  grep -o '@SHA256_[A-Z0-9_]*@' plugin/krew.yaml | sort -u > "$work/words"
  while read -r word; do
    name=$(tr -d @ <<< "${word#@SHA256_}" | tr '[:upper:]' '[:lower:]')
    file=$(compgen -G "$dist/kubectl-lifeboat_${version}_$name.*") ||
      { echo "release: no manifest for krew: the plugin for $name was not built here" >&2; return; }
    sed -i "s|$word|$(sha256sum < "$file" | cut -d' ' -f1)|" "$work/krew.yaml"
  done < "$work/words"
  cp "$work/krew.yaml" $dist/lifeboat.yaml
}

# The list of parts (SPDX) of what ships: crates that the programs are linked from, and the modules of etcd's tools.
bill_of_materials() {
  command -v syft > /dev/null || die "syft is missing: https://github.com/anchore/syft, or \`micromamba install syft\`"
  mkdir "$work/parts"
  cargo tree --locked --prefix none --edges normal --package lifeboat-agent --package lifeboat-operator --package lifeboat-plugin |
    awk '{sub(/^v/, "", $2); print $1 " " $2}' | sort -u > "$work/linked"
  # Cargo.lock has those of tests as well.
  awk -v linked="$work/linked" '
    BEGIN {while ((getline line < linked) > 0) known[line] = 1; RS = ""; ORS = "\n\n"}
    NR == 1 {print; next}
    match($0, /name = "[^"]*"/) {name = substr($0, RSTART + 8, RLENGTH - 9)}
    match($0, /\nversion = "[^"]*"/) {if (known[name " " substr($0, RSTART + 12, RLENGTH - 13)]) print}' Cargo.lock > "$work/parts/Cargo.lock"
  local line
  for line in 3.5 3.6 3.7; do
    mkdir "$work/parts/$line"
    cp -L "$testbed/bin/$line/etcd" "$testbed/bin/$line/etcdutl" "$work/parts/$line"
  done
  SYFT_CHECK_FOR_APP_UPDATE=false syft scan --quiet "dir:$work/parts" --select-catalogers +go-module-binary-cataloger \
    --source-name lifeboat --source-version "$version" --output "spdx-json=$dist/lifeboat-$version.spdx.json"
}

charts() {
  LIFEBOAT_TESTBED=$testbed hack/build-tools.sh helm
  "$testbed/bin/helm" package charts/lifeboat charts/lifeboat-backups --destination $dist > /dev/null
}

manifests() {
  charts
  LIFEBOAT_TESTBED=$testbed hack/build-tools.sh etcd-3.5 etcd-3.6 etcd-3.7
  install_manifest > $dist/install.yaml
  krew_manifest
  bill_of_materials
  (cd $dist && rm -f SHA256SUMS && find . -maxdepth 1 -type f \( -name "*$version*" -o -name '*.yaml' \) -printf '%P\n' | LC_ALL=C sort | xargs sha256sum > "$work/sums" && mv "$work/sums" SHA256SUMS)
  (cd $dist && ls -lh) | awk 'NR > 1 {printf "%8s  %s/%s\n", $5, "'$dist'", $9}'
}

# signed REFERENCE: signs what was pushed by the identity of the workflow; nothing where there is none.
signed() { [ -z "${ACTIONS_ID_TOKEN_REQUEST_URL:-}" ] || cosign sign --yes "$1"; }

publish() {
  [[ $registry != *example.org* ]] || die "the project has no registry yet: name yours, as in \`make publish REGISTRY=registry.internal/lifeboat\`"
  LIFEBOAT_TESTBED=$testbed hack/build-tools.sh helm crane
  local crane=$testbed/bin/crane name kind file manifests said chart plain=()
  # As crane has it: a registry on this machine speaks no TLS.
  [[ ! $registry =~ ^(localhost|127\.0\.0\.1)[:/] ]] || plain=(--plain-http)
  for name in lifeboat-operator lifeboat-agent; do
    manifests=()
    for file in "$dist/$name-image_${version}_linux_"*.tar.gz; do
      kind=$(basename "${file##*_}" .tar.gz)
      gunzip < "$file" > "$work/image.tar"
      manifests+=(--manifest "$("$crane" push "$work/image.tar" "$registry/$name:$version-$kind" 2> "$work/said")") || die "$(cat "$work/said")"
    done
    # One name for all kinds of machines.
    said=$("$crane" index append "${manifests[@]}" --tag "$registry/$name:$version" 2> "$work/said") || die "$(cat "$work/said")"
    signed "$said"
    echo "$said"
  done
  for chart in lifeboat lifeboat-backups; do
    "$testbed/bin/helm" push "$dist/$chart-$version.tgz" "oci://$registry/charts" "${plain[@]}" > "$work/said" 2>&1 || die "$(cat "$work/said")"
    said="$registry/charts/$chart@$(sed -n 's/^Digest: //p' "$work/said")"
    signed "$said"
    echo "$said"
  done
  [ -z "${ACTIONS_ID_TOKEN_REQUEST_URL:-}" ] || cosign sign-blob --yes --bundle $dist/SHA256SUMS.sigstore.json $dist/SHA256SUMS
}

case ${1:-} in
  programs | charts | manifests | publish) mkdir -p $dist && "$1" ;;
  plugin) mkdir -p $dist && archive kubectl-lifeboat ;;
  images) images ;;
  install) install_manifest ;;
  *) sed -n 's/^#   \(hack\)/\1/p' "$0" >&2; exit 2 ;;
esac
