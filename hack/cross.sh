#!/usr/bin/env bash
# cargo for another kind of machine than this one; for this one, cargo as it is.
#
#   hack/cross.sh TARGET COMMAND [ARGUMENT…]    such as: aarch64-unknown-linux-gnu build --release -p lifeboat-agent
#
# For Linux, `run` and `test` run what was built by qemu. For macOS and Windows there is `check` alone.
#
# A standard library that the compiler lacks comes by rustup. Where micromamba is installed, it is compiled from conda-forge's sources instead.
set -euo pipefail
cd "$(dirname "$0")/.."
target=$1
command=$2
shift 2
host=$(rustc --version --verbose | sed -n 's/^host: //p')
[ "$target" != "$host" ] || exec cargo "$command" --target "$target" "$@"

in_variables=$(tr '[:lower:]-' '[:upper:]_' <<< "$target")
processor=${target%%-*}
case $target in
  x86_64-unknown-linux-gnu) hack/install-deps.sh gcc-x86-64-linux-gnu libc6-dev-amd64-cross qemu-user ;;
  aarch64-unknown-linux-gnu) hack/install-deps.sh gcc-aarch64-linux-gnu libc6-dev-arm64-cross qemu-user ;;
  *-apple-darwin | *-pc-windows-gnu)
    [ "$command" = check ] || { echo "cross: programs for $target are built there; here there is only 'check'" >&2; exit 2; }
    # Nothing is linked, so the C of dependencies needs no compiler and no SDK.
    export "CC_${target//-/_}=true" "AR_${target//-/_}=true"
    # The standard library for Windows is not even checked without dlltool.
    [[ $target != *-windows-* ]] || hack/install-deps.sh binutils-mingw-w64-x86-64
    ;;
  *) echo "cross: $target is not among those that Lifeboat is made for" >&2; exit 2 ;;
esac
[[ $target != *-linux-* ]] || export "CARGO_TARGET_${in_variables}_LINKER=$processor-linux-gnu-gcc" \
  "CARGO_TARGET_${in_variables}_RUNNER=qemu-$processor -L /usr/$processor-linux-gnu"

if [ ! -d "$(rustc --print target-libdir --target "$target")" ]; then
  if command -v micromamba > /dev/null; then
    version=$(rustc --version | cut -d' ' -f2)
    toolchain=$PWD/target/rust-$version
    [ -x "$toolchain/bin/cargo" ] || hack/conda-forge.sh "$toolchain" --no-deps "rust=$version" "rust-std-$host=$version" "rust-src=$version"
    # Cargo compiles a standard library for those alone who say that they know what they do.
    export PATH=$toolchain/bin:$PATH RUSTC_BOOTSTRAP=1
    set -- -Z build-std=std,panic_abort "$@"
  else
    rustup target add "$target"
  fi
fi
exec cargo "$command" --target "$target" "$@"
