#!/usr/bin/env bash
# Puts the stores that people have to the conformance suite and to a backup, and writes the table of docs/reference/stores.md.
#
#   hack/stores.sh            all of it; LIFEBOAT_STORES_ROUNDS says how often sixteen create one name at once (1000)
#                             LIFEBOAT_STORES_DIRECTORIES adds file systems that are mounted: "NFS 4.2=/mnt/nfs,rclone=/mnt/rclone"
#   hack/stores.sh install    brings the servers alone: from conda-forge, by micromamba, into target/stores,
#                             and the emulators of hack/clouds.sh
set -euo pipefail
cd "$(dirname "$0")/.."
export LIFEBOAT_STORES=${LIFEBOAT_STORES:-$PWD/target/stores}
command -v micromamba > /dev/null || { echo "micromamba is missing: see https://mamba.readthedocs.io" >&2; exit 2; }

# Directory, and the package with its version. Two of a store where something changed between them.
while read -r name package; do
  [ -d "$LIFEBOAT_STORES/$name/bin" ] || hack/conda-forge.sh "$LIFEBOAT_STORES/$name" "$package"
done << 'END'
garage-2.2.0 garage=2.2.0
minio-2023-08-23 minio-server=2023.08.23.10.07.06
minio-2025-01-20 minio-server=2025.01.20.14.49.07
seaweedfs-4.09 seaweedfs=4.09
seaweedfs-4.18 seaweedfs=4.18
END
# Ceph by Debian's packages, unpacked and not installed.
if ! compgen -G "$LIFEBOAT_STORES/ceph-*/bin" > /dev/null; then
  packages=$(mktemp -d)
  trap 'rm -rf "$packages"' EXIT
  mkdir "$packages/partial"
  apt-get update -qq
  apt-get install -y -qq --download-only --no-install-recommends \
    -o Dir::Cache::archives="$packages" -o APT::Sandbox::User=root ceph-mon ceph-osd radosgw > "$packages/log" || { cat "$packages/log" >&2; exit 2; }
  version=$(dpkg-deb --field "$packages"/radosgw_*.deb Version)
  ceph=$LIFEBOAT_STORES/ceph-${version%%+*}
  mkdir "$ceph"
  for package in "$packages"/*.deb; do dpkg-deb --extract "$package" "$ceph/root"; done
  ln -s root/usr/bin "$ceph/bin"
fi
hack/clouds.sh
[ "${1:-}" != install ] || exit 0

cargo build --workspace --all-targets --locked
LIFEBOAT_BIN_DIR=$PWD/target/debug LIFEBOAT_STORES_TABLE=$PWD/docs/reference/stores.md \
  hack/nextest.sh run --test stores --run-ignored only --no-capture
