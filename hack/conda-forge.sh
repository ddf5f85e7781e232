#!/usr/bin/env bash
# Installs packages of conda-forge into a directory of their own. Fails where micromamba is missing.
#
#   hack/conda-forge.sh DIRECTORY [--no-deps] PACKAGE=VERSION…
set -euo pipefail
# By the variable: a default that is no such directory would end micromamba before it reads its flags.
MAMBA_ROOT_PREFIX=$(cd "$(dirname "$0")/.." && pwd)/target/.packages \
  exec micromamba create --quiet --yes --channel conda-forge --override-channels --prefix "$@" >&2
