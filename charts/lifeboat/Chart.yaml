apiVersion: v2
name: lifeboat
description: Backs up the etcd of self-hosted Kubernetes control planes, and restores it - CRDs, operator, agents and admission policies.
type: application
# Version and addresses are those of Cargo.toml; `make gen` writes them.
version: 0.3.0
appVersion: "0.3.0"
# Selectable fields of custom resources and the node's name in a pod's token, on which the agents' policy rests.
kubeVersion: ">=1.32.0-0"
keywords: [etcd, backup, restore, control-plane, disaster-recovery]
home: https://git.example.org/lifeboat/lifeboat
icon: https://git.example.org/lifeboat/lifeboat/raw/main/charts/lifeboat/icon.svg
sources: [https://git.example.org/lifeboat/lifeboat]
maintainers:
  - {name: The Lifeboat authors, url: https://git.example.org/lifeboat/lifeboat}
