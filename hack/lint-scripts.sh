#!/usr/bin/env bash
# Runs ShellCheck on the test runner and on the scripts that are newer than release 0.2.0.
set -euo pipefail
cd "$(dirname "$0")/.."
hack/install-deps.sh shellcheck
git diff --name-only --diff-filter=A --no-renames -z 20bbcf83 -- 'hack/*.sh' |
  xargs --null shellcheck --external-sources --source-path=.:SCRIPTDIR:SCRIPTDIR/.. hack/test.sh
