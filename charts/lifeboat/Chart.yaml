apiVersion: v2
name: lifeboat
description: Backup and restore for the etcd of self-hosted Kubernetes clusters. Installs the CRDs, the operator, the agents and admission policies.
type: application
# `make gen` copies the version and the URLs from Cargo.toml.
version: 0.3.0
appVersion: "0.3.0"
# Lifeboat needs selectable fields of custom resources, and the node name in a pod's token, which the agents' admission
# policy checks.
kubeVersion: ">=1.32.0-0"
keywords: [etcd, backup, restore, control-plane, disaster-recovery]
home: https://git.example.org/lifeboat/lifeboat
icon: https://git.example.org/lifeboat/lifeboat/raw/main/charts/lifeboat/icon.svg
sources: [https://git.example.org/lifeboat/lifeboat]
maintainers:
  - {name: The Lifeboat authors, url: https://git.example.org/lifeboat/lifeboat}
