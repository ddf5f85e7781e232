#!/usr/bin/env bash
# Applies to a real API server what people apply: install.yaml in one go, each file of examples/, what the charts make of their test values,
# and an upgrade from the chart of before. Called by `make examples`.
#
# LIFEBOAT_BIN_DIR    where the program `testbed` is; default: target/debug
# FOREIGN_CRDS        directory with the CRDs of Argo CD and Flux. Without it their kinds are known by name, and not what belongs into them
set -euo pipefail
cd "$(dirname "$0")/.."
tools=${LIFEBOAT_TESTBED:-$PWD/target/testbed}/bin
work=$(mktemp -d)
trap 'end_api_server; rm -rf "$work"' EXIT

die() { echo "examples: $*" >&2; exit 1; }
. hack/api-server.sh
start_api_server

hack/release.sh install > "$work/install.yaml"
apply --filename "$work/install.yaml"
# Once more, as an upgrade does.
apply --filename "$work/install.yaml"
"$tools/kubectl" wait --for=condition=Established crd --all --timeout=30s > /dev/null

# known GROUP VERSION KIND PLURAL: as a kind that takes anything.
known() {
  apply --filename - << END
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: $4.$1}
spec:
  group: $1
  scope: Namespaced
  names: {kind: $3, plural: $4}
  versions: [{name: $2, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
END
}
known monitoring.coreos.com v1 PodMonitor podmonitors
known monitoring.coreos.com v1 PrometheusRule prometheusrules
if [ -n "${FOREIGN_CRDS:-}" ]; then
  apply --server-side --filename "$FOREIGN_CRDS"
else
  known argoproj.io v1alpha1 Application applications
  known source.toolkit.fluxcd.io v1 HelmRepository helmrepositories
  known helm.toolkit.fluxcd.io v2 HelmRelease helmreleases
fi
"$tools/kubectl" wait --for=condition=Established crd --all --timeout=30s > /dev/null
"$tools/kubectl" create namespace argocd > /dev/null

seen=0
for file in examples/*.yaml examples/gitops/*.yaml; do
  [[ $file != *-values.yaml ]] || continue
  apply --dry-run=server --filename "$file"
  ! grep -q 'no such\|will be ignored' "$work/said" || die "$file: $(cat "$work/said")"
  seen=$((seen + 1))
done
"$tools/helm" template lifeboat charts/lifeboat --namespace lifeboat --values examples/nfs-values.yaml > "$work/rendered.yaml"
apply --dry-run=server --filename "$work/rendered.yaml"
for values in charts/lifeboat/ci/*.yaml; do
  "$tools/helm" template lifeboat charts/lifeboat --namespace lifeboat --values "$values" > "$work/rendered.yaml"
  apply --dry-run=server --filename "$work/rendered.yaml"
done
# An upgrade as the manual says it, on a release that has values of its own.
helm() { "$tools/helm" "$@" --namespace upgraded > "$work/said" 2>&1 || die "helm $1: $(cat "$work/said")"; }
for released in $(hack/project.sh releases); do
  rm -rf "$work/charts"
  git archive "$released" charts | tar --extract --directory "$work"
  # Release 0.1.0 does not know this kind: the upgrade must bring it.
  "$tools/kubectl" delete crd etcdrecoveries.etcd.lifeboat.dev > /dev/null
  helm install lifeboat "$work/charts/lifeboat" --create-namespace --take-ownership --force-conflicts --set userRoles.create=false,operator.replicas=3,log.level=debug
  helm upgrade lifeboat charts/lifeboat --reset-then-reuse-values
  said=$("$tools/kubectl" --namespace upgraded get deployment lifeboat-operator --output jsonpath='{.spec.replicas} {.spec.template.spec.containers[0].env[*].value}')
  [[ $said == "3 "*debug* ]] || die "an upgrade loses values: $said"
  helm upgrade lifeboat charts/lifeboat --reuse-values
  helm uninstall lifeboat
done
echo "examples: install.yaml applies in one go, and so do $seen examples and the charts"
