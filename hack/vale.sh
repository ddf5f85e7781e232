#!/usr/bin/env bash
# Checks the vocabulary of everything that users read: the manual, the charts, the examples and the messages in the code.
# Installs the pinned version of Vale into target/ first if it is missing.
#
# The rules are in hack/vale/Lifeboat. hack/vale/exceptions.txt lists the released messages that must not change.
set -euo pipefail
cd "$(dirname "$0")/.."
root=$PWD
# The releases on conda-forge and in the Go module proxy. The rules work with both.
version=3.13.1
go_version=3.15.2
prefix=$root/target/vale-$version
if [ ! -x "$prefix/bin/vale" ]; then
  mkdir -p target
  if ! { command -v micromamba > /dev/null && hack/conda-forge.sh "$prefix" --no-deps "vale=$version"; }; then
    echo "compiling Vale $go_version (once; with micromamba installed it is downloaded instead)" >&2
    # Vale's parsers for source code are written in C.
    CGO_ENABLED=1 GOBIN=$prefix/bin go install "github.com/errata-ai/vale/v3/cmd/vale@v$go_version"
  fi
fi
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# check FILE…: prints one line for each finding, and fails if there is one.
check() { "$prefix/bin/vale" --no-global --config "$root/.vale.ini" --output line "$@" | sed -E 's/^([^:]*)\.txt:([0-9]+):[0-9]+:/\1:\2:/'; }

# A check that finds nothing might be broken, so it must first find the five terms in these samples, and no others.
cat > "$work/sample.md" << 'END'
Most masters are away, so mend it.

On a Kublr master, `mend the master` runs on master-0: see [this page](on-a-master.md#by-hand).
END
cat > "$work/sample.rs" << 'END'
// Mend the master.
fn message(master: &str) -> String { format!("{master} has no room: it was called \
    off") }
END
(cd "$work" && "$root/hack/vale/extract.pl" . sample.rs)
if found=$(cd "$work" && check sample.md sample.rs.txt) || [ "$(grep -c ':Lifeboat\.' <<< "$found")" != 5 ]; then
  printf 'vale: expected five findings in the samples, but got:\n%s\n' "$found" >&2
  exit 1
fi

# files PATHSPEC…: the files that exist, including those that are not committed yet.
files() { git ls-files --cached --others --exclude-standard -- "$@" | grep -vxFf <(git ls-files --deleted); }
mapfile -t pages < <(files README.md SECURITY.md CHANGELOG.md 'docs/*.md' 'charts/*.md' 'examples/*.md' ':!docs/adr' ':!docs/architecture.md')
mapfile -t sources < <(files 'examples/*.yaml' 'charts/*/values.yaml' 'charts/*/templates/*' ':!charts/*/crds/*' \
  '*/src/*.rs' ':!e2e' ':!fuzz' ':!*tests.rs' ':!*/tests/*')
hack/vale/extract.pl "$work/text" "${sources[@]}"

status=0
check "${pages[@]}" || status=1
(cd "$work/text" && check -- *) || status=1
[ $status = 0 ] || { echo "vale: rewrite these sentences with the suggested terms" >&2; exit 1; }
echo "vale: no findings"
